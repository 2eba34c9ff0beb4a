import Foundation
import Testing

@Suite("Restarting one machine at a time", .sideBySide)
struct RollingRestartTests {
    private let names = ["ada", "bob", "cy"]

    /// Writes through any node that answers, and logs each key, its value and the milliseconds of its wait.
    private func startClient(in home: Home, sockets: [String]) throws -> Program.Running {
        try home.startShell(
            """
            sockets=(\(sockets.joined(separator: " "))) n=0 turn=0
            until [ -e stop ]; do
                n=$((n + 1)) start=${EPOCHREALTIME/./}
                until HUDDLE_SOCKET=${sockets[turn % 3]} huddle values set k$((n % 500)) $n >/dev/null 2>&1; do
                    turn=$((turn + 1))
                    [ $SECONDS -lt 300 ]
                done
                echo k$((n % 500)) $n $(((${EPOCHREALTIME/./} - start) / 1000)) >>written
                sleep 0.02
            done
            """
        )
    }

    @Test("a majority room is restarted node by node while a client writes, and loses no write")
    func rolling() throws {
        let room = try Household(names)
        let home = try Home()
        defer { home.remove() }
        try home.shell("touch written")
        let client = try startClient(in: home, sockets: room.homes.map(\.socket))
        defer { client.signal(SIGTERM) }
        func awaitWrites() throws {
            let count = try home.shell("wc -l <written").trimmingCharacters(in: .newlines)
            try home.eventually("[ $(wc -l <written) -gt $((\(count) + 5)) ]")
        }
        for member in room.homes {
            try awaitWrites()
            _ = try member.run("down")
            _ = try member.up()
            try member.eventually("huddle status --json | grep -q '\"viewSize\":3'")
        }
        try awaitWrites()
        try home.shell("touch stop")
        #expect(client.finish().code == 0)
        let written = try home.shell("cat written").split(separator: "\n").map {
            $0.split(separator: " ")
        }
        let expected = Dictionary(written.map { (String($0[0]), String($0[1])) }) { $1 }
        for home in room.homes {
            let list =
                try home.run("values", "list", "--json").json["values"] as? [[String: Any]] ?? []
            let found = list.map { ($0["key"] as? String ?? "", $0["value"] as? String ?? "") }
            #expect(Dictionary(uniqueKeysWithValues: found) == expected)
        }
        print(
            "rolling restart: \(written.count) writes, longest wait \(written.compactMap { Int($0[2]) }.max() ?? 0) ms"
        )
    }
}
