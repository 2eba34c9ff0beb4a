import Foundation
import Glibc
import Testing

@Suite("Disks that lose, refuse or delay writes", .sideBySide, .serialized)
struct DamagedDiskTests {
    private static let up = "huddle up --detach --loopback"
    private static let rooms = "state/huddle/rooms"

    private func expectViewSize(_ size: Int, of home: Home) throws {
        try home.eventually("huddle status --json | grep -q '\"viewSize\":\(size)'")
    }

    @Test(
        "a member that has lost a write does not outvote the one that still has it",
        arguments: [
            "truncate -s $(stat -c %s backup/*-wal) \(rooms)/*-wal; cp backup/*-log \(rooms)",
            "truncate -s 10 \(rooms)/*-log",
            "rm \(rooms)/*-log",
            "printf damage | dd of=$(ls \(rooms)/*-log) bs=1 seek=20 conv=notrunc",
            "rm -r \(rooms); cp -a backup \(rooms)",
            "cp -a backup/. \(rooms)",
            "cp -a backup/*.db* \(rooms)",
        ]
    )
    func rollback(damage: String) throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[0].shell("huddle values set balance old")
        try room[2].eventually("huddle values get balance --local | grep -x old")
        try room[0].shell("cp -a \(Self.rooms) backup")
        kill(try room[2].processID, SIGKILL)
        try expectViewSize(2, of: room[0])
        try room[0].eventually("huddle values set balance new")
        for process in try [room[0], room[1]].map({ try $0.processID }) { kill(process, SIGKILL) }
        for home in room.homes { try home.eventually("! huddle status") }
        #expect(try room[0].shell("\(damage); \(Self.up)").contains("backup"))
        try room[2].shell(Self.up)
        #expect(try room[2].run("values", "set", "balance", "lost").code != 0)
        #expect(try room[0].run("status").output.contains("only if all members are present"))
        try room[0].eventually("grep 'only if all members' state/huddle/node.log")
        try room[1].shell(Self.up)
        for home in room.homes { try home.eventually("huddle values get balance | grep -x new") }
        try room[0].eventually("! huddle status | grep 'only if all'")
    }

    @Test(
        "histories that differ after a restored backup are merged, and the losing write is a conflict"
    )
    func fork() throws {
        let room = try Household(["ada", "bob"])
        try room[1].shell("huddle down")
        try room[0].shell("huddle values set topic old; cp -a \(Self.rooms) backup")
        try room[1].shell(Self.up)
        try expectViewSize(2, of: room[1])
        try room[0].shell("huddle down")
        try room[1].shell("huddle values set topic tea; huddle down")
        try room[0].shell(
            "rm -r \(Self.rooms); cp -a backup \(Self.rooms); \(Self.up); huddle values set topic coffee"
        )
        try room[1].shell(Self.up)
        for home in room.homes {
            try home.eventually("huddle values conflicts | grep topic")
            let shown = try home.shell("huddle values get topic --local; huddle values conflicts")
            #expect(shown.contains("tea") && shown.contains("coffee"))
        }
        try room[0].eventually("huddle values set other milk")
    }

    @Test("a room whose folders have all moved resumes", arguments: [1, 2])
    func moved(count: Int) throws {
        let room = try Household(Array(["ada", "bob"].prefix(count)))
        try room[0].shell("huddle values set topic tea")
        try room.kill()
        for home in room.homes { try home.shell("mv state old; cp -a old state") }
        try room.start()
        try room[0].eventually("huddle values set other milk")
        #expect(try room[0].shell("huddle values get topic") == "tea\n")
    }

    @Test(
        "a state file that is gone or unusable is reported, and restored from a peer",
        arguments: [
            ("rm *.db", "was missing"), ("truncate -s 0 *.db", "was damaged"),
            ("f=$(ls *.db); rm $f; mkdir $f", "was damaged"), ("rm *.mark", "may be outdated"),
            ("rm *.db *.mark", "was missing"),
        ]
    )
    func lost(damage: String, warning: String) throws {
        let room = try Household(["ada", "bob"])
        try room[1].shell("huddle values set topic tea; huddle down; cd \(Self.rooms); \(damage)")
        #expect(try room[1].shell(Self.up).contains(warning))
        try room[1].eventually("huddle values get topic | grep -x tea")
    }

    @Test(
        "files that are deleted while in use are written again",
        arguments: ["*.db", "*-wal", "*-log", "*"]
    )
    func deleted(files: String) throws {
        let room = try Household(["ada"])
        try room[0].shell(
            "huddle values set topic tea; rm \(Self.rooms)/\(files); huddle values set other milk"
        )
        #expect(try room[0].run("status").output.contains("deleted while in use"))
        try room.kill()
        try room.start()
        #expect(
            try room[0].shell("huddle values get topic; huddle values get other") == "tea\nmilk\n"
        )
    }

    @Test("a database that is set aside never replaces an earlier one")
    func tenthCopy() throws {
        let room = try Household(["ada"])
        try room[0].shell(
            """
            huddle down; cd \(Self.rooms); file=$(ls *.db); echo tenth >$file
            for number in "" $(seq 2 9); do echo earlier >$file.damaged$number; done
            """
        )
        try room[0].shell(Self.up)
        #expect(
            try room[0].shell("cd \(Self.rooms); cat *.damaged9 *.damaged10") == "earlier\ntenth\n"
        )
    }

    @Test("a damaged record is not passed over for an older room")
    func record() throws {
        let room = try Household(["ada"])
        try room[0].shell(
            "huddle down; ls \(Self.rooms)/*.room >older; \(Self.up) --room attic; huddle down"
        )
        try room[0].shell(
            "ls \(Self.rooms)/*.room | grep -vFf older >newer; truncate -s 40 $(cat newer)"
        )
        let refused = try room[0].run("up", "--detach", "--loopback")
        #expect(refused.code == 2 && refused.errors.contains("is damaged"))
        #expect(try room[0].shell("rm $(cat newer); \(Self.up)").contains("'.room' file"))
    }

    @Test(
        "a node starts on a full disk, and goes on when there is space",
        .enabled(if: system("unshare -rm true") == 0, "needs mount namespaces")
    )
    func full() throws {
        let home = try Home()
        defer { home.remove() }
        let script = """
            mkdir -p state; mount -t tmpfs -o size=2m,mode=700 none state; trap "huddle down" EXIT
            \(Self.up) --room den; huddle values set topic tea; huddle down
            head -c 3M /dev/zero >state/filler || true
            \(Self.up); rm state/filler
            until huddle values set other milk; do [ $SECONDS -lt 60 ]; sleep 0.05; done
            huddle values get topic
            """
        let output = try home.shell(script, under: "unshare -rm")
        #expect(output.contains("cannot be stored") && output.contains("\ntea\n"), "\(output)")
    }

    @Test(
        "a node goes on when its disk has less space than its state",
        .enabled(if: system("unshare -rm true") == 0, "needs mount namespaces")
    )
    func nearlyFull() throws {
        let home = try Home()
        defer { home.remove() }
        let value = String(repeating: "x", count: 4000)
        let rows = (0..<2500).map { #"{"key":"k\#($0)","value":"\#($0)\#(value)"}"# }
        try #"{"values":[\#(rows.joined(separator: ","))]}"#.write(
            toFile: home.folder + "/in.json",
            atomically: true,
            encoding: .utf8
        )
        let script = """
            mkdir -p state; mount -t tmpfs -o size=80m,mode=700 none state; trap "huddle down" EXIT
            \(Self.up) --room den; huddle values import in.json; huddle down; \(Self.up)
            huddle values set note first; cat /dev/zero >state/filler || true
            # Only new keys are sure to use up the database's free pages.
            large=$(printf 'y%.0s' {1..16000}); count=0
            while huddle values set more$((++count)) $large; do [ $count -lt 5000 ]; done
            truncate -s -4M state/filler
            SECONDS=0; until huddle values set note last; do [ $SECONDS -lt 60 ]; sleep 0.05; done
            huddle down; \(Self.up); huddle values get note; huddle values list | grep -c xxx
            """
        let output = try home.shell(script, under: "unshare -rm")
        #expect(output.contains("\nlast\n2500\n"), "\(output.suffix(300))")
    }

    @Test("a leader whose disk hangs steps aside, says why, and returns")
    func hung() throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[0].shell(
            """
            cc -shared -fPIC -o stall.so -xc - <<'END'
            #include <stdlib.h>
            #include <sys/syscall.h>
            #include <unistd.h>
            int fdatasync(int file) {
                while (access(getenv("STALL"), F_OK) == 0) usleep(20000);
                return syscall(SYS_fdatasync, file);
            }
            END
            huddle down; STALL=$PWD/stall LD_PRELOAD=$PWD/stall.so \(Self.up)
            """
        )
        try expectViewSize(3, of: room[0])
        // Ada becomes the leader, whoever it is now.
        for home in room.homes.dropFirst() {
            try home.shell("huddle down; \(Self.up)")
            try expectViewSize(3, of: home)
        }
        try room[0].eventually("huddle status | grep 'ada .* leader'")
        try room[1].eventually("huddle values set topic coffee")
        try expectViewSize(3, of: room[1])
        try room[0].shell("touch stall")
        try room[1].shell("huddle values set topic tea")
        try room[0].eventually("huddle status | grep 'has not finished a write'")
        try room[0].shell("rm stall")
        try room[0].eventually("huddle values get topic | grep -x tea")
    }

    @Test("the advice to delete a room's files ends when the node has joined it again")
    func rejoined() throws {
        let room = try Household(["ada", "bob"])
        let greeting = try room[1].shell("huddle down; rm \(Self.rooms)/*.room; \(Self.up)")
        #expect(greeting.contains("'.room' file"))
        try room[1].shell("huddle join '\(room.link())'")
        try room[1].eventually("huddle status >status && ! grep 'delete its files' status")
    }

    @Test(
        "a damaged list is reported and kept",
        arguments: [
            ("state/huddle/transfers.json", "truncate -s 20"),
            ("state/huddle/transfers.json", "truncate -s 0"),
            ("state/huddle/offers", "echo rubbish >"),
            ("state/huddle/participants", "echo rubbish >>"),
            ("data/huddle/known-keys", "echo rubbish >>"),
        ]
    )
    func damagedList(file: String, damage: String) throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell(
            "echo x >note; huddle send note --no-wait; huddle down; \(damage) \(file); cp \(file) copy"
        )
        #expect(try room[0].shell("\(Self.up) 2>&1").contains("\(file).damaged"))
        try room[0].shell("huddle status | grep damaged; huddle down; cmp copy \(file).damaged")
        try room[0].shell("grep 'seen bob' data/huddle/known-keys")
        #expect(try !room[0].shell("\(Self.up) 2>&1").contains("damaged"))
    }

    @Test(
        "a damaged list that cannot be renamed at the start is not overwritten later",
        .enabled(if: system("unshare -rm true") == 0, "needs mount namespaces")
    )
    func unmovableList() throws {
        let home = try Home()
        defer { home.remove() }
        let file = "state/huddle/transfers.json"
        try home.shell("\(Self.up) --room films; huddle down; echo rubbish >\(file); echo x >note")
        // A mount point cannot be renamed.
        let script = """
            mount --bind \(file) \(file); trap "huddle down" EXIT
            \(Self.up) 2>&1; huddle send note --no-wait; umount \(file)
            """
        #expect(try home.shell(script, under: "unshare -rm").contains("until it can be renamed"))
        try home.shell("grep -x rubbish \(file).damaged && grep note \(file)")
    }
}
