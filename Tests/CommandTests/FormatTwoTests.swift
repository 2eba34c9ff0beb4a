import Glibc
import Testing

/// `FormatTwo` has the home folders of two members, as commit 4a100d7 left them.
///
/// They removed a third member, merged after a partition and shared a file. Then Bob stopped, and Ada was
/// killed, so that all her state is in SQLite's journal.
@Suite("Files in format 2", .sideBySide, .serialized)
struct FormatTwoTests {
    private static let values = [
        #""key":"café","revision":"3-6fba572443eb0d80-13","value":"two\nlines""#,
        #""key":"colour","revision":"5-6fba572443eb0d80-16","value":"red""#,
        #""key":"icon","revision":"6-6fba572443eb0d80-23","value":"00ff""#,
        #""key":"topic","revision":"3-6fba572443eb0d80-12","value":"tea""#,
    ]

    private func unpack(_ name: String) throws -> Home {
        let home = try Home()
        let folder = #filePath.replacing("FormatTwoTests.swift", with: "FormatTwo")
        try home.shell(
            """
            tar -xpzf '\(folder)/\(name).tar.gz'
            sed -i "s|"'\\\\/tmp\\\\/room\\\\/\(name)'"|$HOME|" state/huddle/transfers.json
            """
        )
        return home
    }

    @Test(
        "each member has its identity, all values and the conflict without a peer's help",
        arguments: [("ada", "Ada", "KK79C9M1"), ("bob", "Bob", "MVV7CSEJ")]
    )
    func alone(archive: String, name: String, fingerprint: String) throws {
        let home = try unpack(archive)
        defer { home.remove() }
        let greeting = try home.up().json
        #expect(greeting["name"] as? String == name && greeting["room"] as? String == "the den")
        #expect((greeting["fingerprint"] as? String)?.hasPrefix(fingerprint) == true)
        #expect(greeting["storageNotes"] == nil)
        let listed = try home.shell("huddle values list --local --json")
        for value in Self.values { #expect(listed.contains(value), "\(listed)") }
        try home.shell("huddle values conflicts --local | grep 'lost  *blue'")
        if name == "Bob" { try home.eventually("huddle files | grep \"saved as $HOME/Downloads\"") }
    }

    @Test("the roster admits the two members, and the known keys stay")
    func together() throws {
        let homes = [try unpack("ada"), try unpack("bob")]
        defer { for home in homes { home.remove() } }
        let keys = try homes[0].shell("sort data/huddle/known-keys")
        let port = try #require(try homes[0].up().json["port"] as? Int)
        _ = try homes[1].up("--at", "127.0.0.1:\(port)")
        try homes[0].eventually("huddle status --json | grep -q '\"viewSize\":2'")
        try homes[1].eventually("huddle values set other milk")
        #expect(try homes[0].shell("huddle values get other") == "milk\n")
        #expect(try !homes[0].run("status").output.contains("--unlisted"))
        #expect(try homes[0].shell("huddle down >/dev/null; sort data/huddle/known-keys") == keys)
    }

    @Test("an experiment runs, and its old results compare with new ones")
    func experiment() throws {
        let home = try unpack("ada")
        defer { home.remove() }
        try home.shell("huddle lab run trial.json5 --out again; huddle lab diff results again")
    }

    @Test(
        "guests get the stored certificate while it is valid",
        .enabled(if: system("unshare -rn true") == 0, "needs network namespaces")
    )
    func certificate() throws {
        let home = try unpack("ada")
        defer { home.remove() }
        let script = """
            ip link set lo up; ip link add one type veth peer name two
            ip address add 192.0.2.1/24 dev one; ip link set one up; ip link set two up
            huddle up --detach --loopback; trap "huddle down" EXIT
            openssl x509 -in data/huddle/web.pem -noout -checkend 5184000 || exit 0
            huddle web --lan >page & trap "kill $!; huddle down" EXIT
            until grep -q "Guests open" page; do [ $SECONDS -lt 60 ]; sleep 0.05; done
            grep 7D:D7:6B:B7:3F:4E:9B:2C page
            """
        try home.shell(script, under: "unshare -rn")
    }
}
