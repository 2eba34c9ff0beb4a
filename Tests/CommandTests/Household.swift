import Foundation
import Glibc
import Huddle
import Testing

/// Nodes on loopback that are members of one room, each with a home of its own.
final class Household {
    let homes: [Home]

    init(_ names: [String], options: [String] = [], roomOptions: [String] = []) throws {
        homes = try names.map { _ in try Home() }
        for (index, name) in names.enumerated() {
            let role = index == 0 ? ["--room", "den"] + roomOptions : ["--no-room"]
            try homes[index].shell(
                "huddle up --detach --loopback --name \(([name] + options + role).joined(separator: " "))"
            )
            if index > 0 { try homes[index].shell("huddle join '\(link())'") }
        }
    }

    deinit { for home in homes { home.remove() } }

    subscript(index: Int) -> Home { homes[index] }

    func link() throws -> String {
        try homes[0].shell("huddle invite --link").trimmingCharacters(in: .newlines)
    }

    /// Kills all nodes at once.
    func kill() throws {
        let processes = try homes.map { try $0.processID }
        for process in processes { Glibc.kill(process, SIGKILL) }
        for home in homes { try home.eventually("! huddle status") }
    }

    /// Starts all nodes at once.
    func start() throws {
        let starts = try homes.map { try $0.startShell("huddle up --detach --loopback") }
        for start in starts {
            let outcome = start.finish()
            try #require(outcome.code == 0, "\(outcome.errors)")
        }
    }
}

extension Home {
    var processID: Int32 {
        get throws {
            let node = try run("status", "--json").json["node"] as? [String: Any]
            return Int32(try #require(node?["pid"] as? Int))
        }
    }

    /// Repeats a shell command until it succeeds.
    func eventually(_ command: String) throws {
        try shell("until \(command); do [ $SECONDS -lt 60 ]; sleep 0.05; done")
    }

    /// The path of the only database.
    var database: String {
        get throws {
            try shell("ls state/huddle/rooms/*.db | xargs realpath").trimmingCharacters(
                in: .newlines
            )
        }
    }
}
