import Foundation
import Testing

@Suite("Upgrading one machine at a time", .sideBySide)
struct RollingUpgradeTests {
    private let names = ["ada", "bob", "cy"]

    /// Replaces a running node with one that supports the next feature level.
    private func upgrade(_ home: Home, name: String) throws {
        let folder = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
            .deletingLastPathComponent()
        _ = try home.run("down")
        // `Home.remove()` stops it.
        _ = try home.startShell("exec '\(folder.path)/NextLevelNode' \(name) >>log 2>&1")
        try home.eventually("huddle status --json | grep -q '\"version\":\"1.2.0\"'")
    }

    private func awaitLevel(_ level: Int, members: Int, in home: Home) throws {
        try home.eventually(
            "huddle status --json | python3 -c \"import json, sys; room = json.load(sys.stdin)['room']; "
                + "sys.exit((room['featureLevel'], room['viewSize']) != (\(level), \(members)))\" 2>/dev/null"
        )
    }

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
        let room = try Household(names, roomOptions: ["--policy", "majority"])
        let home = try Home()
        defer { home.remove() }
        try home.shell("touch written")
        let client = try startClient(in: home, sockets: room.homes.map(\.socket))
        defer { client.signal(SIGTERM) }
        func awaitWrites() throws {
            let count = try home.shell("wc -l <written").trimmingCharacters(in: .newlines)
            try home.eventually("[ $(wc -l <written) -gt $((\(count) + 5)) ]")
        }
        for (index, name) in names.enumerated() {
            try awaitWrites()
            try upgrade(room[index], name: name)
            try awaitLevel(index < 2 ? 1 : 2, members: 3, in: room[index])
            guard index == 1 else { continue }
            for home in room.homes {
                try home.eventually(
                    "huddle status | grep -q 'Huddle 1.1 by cy (needs an upgrade)$'"
                )
            }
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
            #expect(try !home.shell("huddle status").contains("held at"))
        }
        print(
            "rolling upgrade: \(written.count) writes, longest wait \(written.compactMap { Int($0[2]) }.max() ?? 0) ms"
        )
    }

    @Test("a node that is too old is told which version it needs, and its files stay as they are")
    func tooOld() throws {
        let room = try Household(Array(names.prefix(2)))
        try room[1].shell("huddle values set topic tea")
        for index in 0..<2 { try upgrade(room[index], name: names[index]) }
        for home in room.homes { try awaitLevel(2, members: 2, in: home) }
        try room[1].shell("huddle down")
        let files = "cd state/huddle/rooms; sha256sum *; stat -c '%n %y' *"
        let before = try room[1].shell(files)
        let start = try room[1].run("up", "--loopback", "--detach")
        #expect(start.code == 2 && start.errors.contains("the room needs Huddle 1.2 or later"))
        let stopped = try room[1].run("status")
        #expect(stopped.code == 4 && stopped.errors.contains("needs Huddle 1.2 or later"))
        #expect(try room[1].shell(files) == before)

        let guest = try Home()
        defer { guest.remove() }
        _ = try guest.up("--no-room")
        let join = try guest.run("join", try room.link())
        #expect(join.code == 1 && join.errors.contains("the room needs Huddle 1.2 or later"))
        #expect(try guest.shell("huddle status").contains("needs Huddle 1.2 or later; upgrade"))
        #expect(try guest.run("status", "--json").json["requiredVersion"] as? String == "1.2")

        try room[0].shell("huddle down")
        try upgrade(room[1], name: names[1])
        try room[1].eventually("huddle values get topic --local | grep -qx tea")
    }
}
