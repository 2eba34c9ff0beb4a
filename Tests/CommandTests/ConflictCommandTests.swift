import Foundation
import Testing

@Suite("Many conflicts at the command line", .sideBySide)
struct ConflictCommandTests {
    @Test("they are counted, paged through, exported and acknowledged, and the file restores them")
    func export() throws {
        let room = try Household(["ada", "bob"])
        try room[0].eventually("huddle peers | grep bob")
        try room[0].shell("huddle fault set --partition bob")
        for (home, name) in zip(room.homes, ["ada", "bob"]) {
            let rows = (1000..<2500).map { #"{"key":"k\#($0)","value":"\#(name)"}"# }
            try #"{"values":[\#(rows.joined(separator: ","))]}"#.write(
                toFile: home.folder + "/in.json",
                atomically: true,
                encoding: .utf8
            )
            try home.eventually("huddle status --json | grep '\"viewSize\":1'")
            try home.shell("huddle values import in.json --mergeable")
        }
        try room[0].shell("huddle fault clear")
        try room[1].eventually("huddle status --json | grep '\"conflicts\":1500'")

        let first = try room[1].shell("huddle values conflicts --limit 2")
        let cursor = try #require(first.firstMatch(of: /2 of 1500; .* --after (\S+)/)?.1)
        let next = try room[1].shell("huddle values conflicts --limit 1 --after \(cursor)")
        #expect(next.hasPrefix("k1002"))
        #expect(try room[1].run("values", "conflicts", "--after", "nonsense").code == 2)
        #expect(try room[1].run("values", "conflicts", "export", "--ack").code == 2)

        let summary = try room[1].shell("huddle values conflicts export lost.json --ack")
        #expect(summary == "exported 1500 conflicts to lost.json, and acknowledged 1500\n")
        #expect(try room[0].shell("huddle values conflicts") == "no conflicts\n")
        let again = try room[1].startShell("huddle values conflicts export lost.json").finish()
        #expect(again.code == 2 && again.errors.contains("exists"))
        #expect(try room[0].shell("huddle values get k2499") == "ada\n")
        try room[1].shell("huddle values import lost.json")
        #expect(try room[0].shell("huddle values list | grep -c bob") == "1500\n")
    }

    @Test(
        "a long value does not widen the other lines of the list, and a signal ends a blocked one"
    )
    func list() throws {
        let room = try Household(["ada"])
        try room[0].shell("huddle values set short 1")
        for index in 0..<8 {
            try room[0].shell(
                "huddle values set long\(index) \(String(repeating: "x", count: 16_000))"
            )
        }
        #expect(try room[0].shell("huddle values list | grep short").count < 100)
        let script = """
            mkfifo pipe; huddle values list >pipe & exec 3<pipe
            head -c1 <&3 >/dev/null; kill -TERM $!; wait $! || echo $?
            """
        #expect(try room[0].shell(script) == "143\n")
    }
}
