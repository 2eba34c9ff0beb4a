import Glibc
import Testing

@Suite("Rooms that run for months", .sideBySide)
struct LongRunningRoomTests {
    private static let up = "huddle up --detach --loopback"

    @Test("a removed node stays without a room across restarts, until it is told otherwise")
    func removedNode() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle values set lock ada; huddle remove bob")
        try room[1].eventually("huddle status | grep -q removed")
        for _ in 0..<2 {
            #expect(try room[1].shell("huddle down; \(Self.up)").contains("removed this node"))
            #expect(try room[1].shell("huddle status").contains("removed this node"))
            let write = try room[1].run("values", "set", "lock", "bob", "--if-absent")
            #expect(write.code == 1 && write.errors.contains("removed this node"))
        }
        #expect(try room[1].shell("huddle join '\(room.link())'").contains("joined room den with"))
        try room[1].shell("huddle down; \(Self.up)")
        try room[1].eventually("huddle values get lock | grep -qx ada")
    }

    @Test("a member that was invited back learns of a second removal when it starts")
    func secondRemoval() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle remove bob")
        try room[1].eventually("huddle status | grep -q removed")
        try room[1].shell("huddle join '\(room.link())'; huddle down")
        try room[0].shell("huddle remove bob")
        try room[1].shell(Self.up)
        try room[1].eventually("huddle status | grep -q removed")
    }

    @Test("a copied home with a new key is told that it needs an invitation, which works")
    func newKey() throws {
        let (room, twin) = (try Household(["ada", "bob"]), try Home())
        defer { twin.remove() }
        try room[1].shell("huddle values set topic tea; huddle down")
        try twin.shell("cp -a '\(room[1].folder)/state' .; rm state/huddle/loopback-port")
        #expect(try twin.shell("\(Self.up) --name twin").contains("needs an invitation"))
        #expect(try twin.run("values", "export", "\(twin.folder)/backup.json").code == 1)
        try twin.shell("huddle join '\(room.link())'")
        try twin.eventually("huddle values get topic | grep -qx tea")
    }

    @Test("a member without the majority removes nobody before it has adopted the room")
    func minority() throws {
        let room = try Household(["ada", "bob", "cy"])
        for home in room.homes.prefix(2) {
            try home.shell("huddle fault set --partition cy")
        }
        let removal = try room[2].run("remove", "ada")
        #expect(removal.code == 1 && removal.errors.contains("huddle adopt"), "\(removal.errors)")
        try room[2].shell("huddle adopt; huddle remove ada")
    }

    @Test("a removal that nobody has heard of holds when its author leaves and is invited again")
    func unheardRemoval() throws {
        let room = try Household(["ada", "bob", "cy"])
        for home in [room[0], room[2]] { try home.shell("huddle down") }
        try room[1].shell("huddle remove cy; huddle leave")
        try room[0].shell(Self.up)
        try room[1].shell("huddle join '\(room.link())'")
        try room[0].eventually("! huddle peers | grep cy")
    }

    @Test("a member that has left is not listed, and can be invited again or removed")
    func departure() throws {
        let room = try Household(["ada", "bob", "cy"])
        for _ in 0..<2 {
            try room[1].shell("huddle leave")
            for home in [room[0], room[2]] { try home.eventually("! huddle peers | grep bob") }
            try room[1].shell("huddle join '\(room.link())'")
            try room[2].eventually("huddle peers | grep 'bob.*connected'")
        }
        try room[1].shell("huddle leave")
        try room[0].eventually("! huddle peers | grep bob")
        #expect(try room[0].shell("huddle remove bob").contains("new secret"))
    }

    @Test("a node that has lost its database does not replace a backup")
    func lostDatabase() throws {
        let room = try Household(["ada"])
        try room[0].shell(
            """
            huddle values set topic tea; huddle values export backup.json; cp backup.json before.json
            huddle down; rm state/huddle/rooms/*.db*; \(Self.up)
            """
        )
        for write in ["true", "huddle values set other milk", "huddle down; \(Self.up)"] {
            try room[0].shell(write)
            // On a slow disk, `up` returns before the node has formed its view.
            try room[0].eventually("huddle values list")
            let export = try room[0].run("values", "export", "\(room[0].folder)/backup.json")
            #expect(export.code == 1)
            #expect(export.errors.contains("1 value that this node lacks"), "after '\(write)'")
        }
        try room[0].shell(
            """
            cmp backup.json before.json
            huddle values import backup.json; huddle values export backup.json; grep milk backup.json
            huddle values delete other; huddle values export backup.json
            [ "$(grep -c milk backup.json)" = 0 ]
            """
        )
    }

    @Test("members that have all lost their databases do not vouch for each other")
    func lostDatabases() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle values set topic tea; huddle values export backup.json")
        for index in 0...1 { try room[index].shell("huddle down") }
        for index in 0...1 { try room[index].shell("rm state/huddle/rooms/*.db*; \(Self.up)") }
        try room[0].shell(
            """
            until huddle peers | grep -q 'bob.* ms'; do [ $SECONDS -lt 60 ]; sleep 0.1; done
            code=0; huddle values export backup.json || code=$?; [ $code = 1 ]; grep tea backup.json
            """
        )
    }

    @Test("an import starts the session that it names")
    func sessionImport() throws {
        let room = try Household(["ada"])
        let backup = #"{"values":[{"key":"turn","value":"black"}]}"#
        try room[0].shell("huddle values import - --session chess <<<'\(backup)'")
        #expect(try room[0].shell("huddle values get turn --session chess") == "black\n")
    }

    @Test("a backup that changes the attributes of a running node's files does not make it stale")
    func readingBackup() throws {
        let room = try Household(["ada"])
        try room[0].shell(
            """
            mark=$(ls state/huddle/rooms/*.mark)
            # The mark allows for a quarter of a second between its own times.
            until [ $(( $(date +%s) - $(stat -c %Z $mark) )) -ge 2 ]; do sleep 0.1; done
            before=$(sha256sum <$mark); cp -al state linked
            until [ "$(sha256sum <$mark)" != "$before" ]; do [ $SECONDS -lt 60 ]; sleep 0.05; done
            """
        )
        try room.kill()
        #expect(try room[0].up().json["storageNotes"] == nil)
    }

    @Test(
        "a node that has run before waits for its interface and for a host's name",
        .enabled(if: system("unshare -rnm true") == 0, "needs namespaces")
    )
    func lateNetwork() throws {
        let home = try Home()
        defer { home.remove() }
        let script = """
            ip link set lo up; touch hosts; mount --bind hosts /etc/hosts
            code=0; huddle up --detach --interface wg0 || code=$?; [ $code = 2 ]
            huddle up --detach; huddle down
            huddle up --detach --interface wg0 --at vpn-host >greeting; trap "huddle down" EXIT
            grep "waiting for interface 'wg0'" greeting
            huddle status | grep "waiting for the address of 'vpn-host'"
            ip link add wg0 type veth peer name other; ip address add 192.0.2.1/24 dev wg0
            ip link set wg0 up; ip link set other up; echo 192.0.2.2 vpn-host >>hosts
            while huddle status | grep waiting; do [ $SECONDS -lt 60 ]; sleep 0.1; done
            """
        try home.shell(script, under: "unshare -rnm")
    }
}
