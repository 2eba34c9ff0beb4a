import Foundation
import Glibc
import MeshStore
import Testing

@testable import HuddleCommand

private let hasUserDirs: Bool = system("command -v xdg-user-dir >/dev/null") == 0

@Suite("Files as people have them", .sideBySide, .serialized)
struct EverydayFilesTests {
    private let received = "Downloads/Huddle"

    @Test("times, permissions and inner links arrive, and the copy is served after a restart")
    func attributes() throws {
        let room = try Household(["ada", "bob", "cy"])
        let listing = "stat -c '%n %a %Y' d d/sub d/sub/run diary; readlink d/near d/sub/far"
        try room[0].shell(
            """
            mkdir -p d/sub; echo x | tee diary >d/sub/run; ln -s sub/run d/near; ln -s $PWD/d/sub d/sub/far
            ln -s ../diary d/out; chmod 4700 d/sub/run; chmod 600 diary; chmod 700 d d/sub
            touch -d @1500000000 d/sub/run diary d/sub d
            huddle send d --no-wait; huddle send diary --to bob --to cy --no-wait
            """
        )
        let expected =
            ["d 700", "d/sub 700", "d/sub/run 700", "diary 600"].map { "\($0) 1500000000\n" }
            .joined()
            + "sub/run\n../sub\n"
        try room[1].eventually("huddle files get d diary")
        #expect(try room[1].shell("cd \(received); [ ! -L d/out ]; \(listing)") == expected)
        try room[0].shell("huddle down")
        try room[1].shell(
            "touch \(received)/d/sub/{run,new}; huddle down; huddle up --detach --loopback"
        )
        try room[2].shell("huddle files get --all --into in")
        #expect(try room[2].shell("cd in; \(listing)") == expected)
    }

    @Test("a name means its newest offer, and a second word is a file or a folder")
    func selection() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell(
            """
            for name in a.jpg b.jpg c.jpg t.tar.gz; do echo old >$name; done
            huddle send --no-wait *.jpg t.tar.gz; echo new >a.jpg; huddle send --no-wait a.jpg t.tar.gz
            """
        )
        try room[1].eventually("huddle status | grep 'offers .*a.jpg from ada.* and 3 more'")
        #expect(try room[1].run("files", "get", "a.jpg", "typo.jpg").code == 2)
        let found = try room[1].shell(
            """
            exec 3>&1 >/dev/null
            huddle files get a.jpg b.jpg; huddle files get c.jpg here; huddle files get --all --into rest
            huddle status | grep offers && false; [ ! -e b.jpg -a ! -e typo.jpg ]
            cat \(received)/a.jpg >&3; LC_ALL=C ls \(received) here rest | tr '\\n' '|' >&3
            """
        )
        #expect(
            found
                == "new\n\(received):|a.jpg|b.jpg||here:|c.jpg||rest:|a.jpg|t (2).tar.gz|t.tar.gz|"
        )
    }

    @Test(
        "a folder that could not be written is forgotten, and paths are read as a shell completes them"
    )
    func folders() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("mkdir d; echo tea | tee note >d/f; huddle send --no-wait d note")
        try room[1].eventually("huddle files | grep note")
        #expect(try room[1].run("files", "get", "note", "--into", "/proc").code == 1)
        #expect(try room[1].shell("huddle files get note").hasSuffix("\(received)/note\n"))
        let saved = try room[1].shell("huddle files get d/ --into ./in/")
        #expect(saved.hasSuffix("/in/d\n") && !saved.contains("/./"))
    }

    @Test("many files are offered in their order, also around one that cannot be sent")
    func batches() throws {
        let room = try Household(["ada", "bob"])
        let offered = try room[0].shell(
            """
            for name in $(seq 70); do echo $name >$name; done; rm 40; mkfifo 40
            huddle send --no-wait $(seq 70) >offered 2>errors && false
            grep -q 'cannot send 40' errors; cut -d' ' -f2 offered | xargs
            huddle files --json | grep -oP '"name":"\\K[0-9]+' | xargs
            """
        )
        let names = (1...70).filter { $0 != 40 }.map(String.init).joined(separator: " ") + "\n"
        #expect(offered == names + names)
        try room[1].eventually("huddle files | grep -w 70")
        try room[1].shell("huddle files get --all --into in; cd in; ls -v >../list")
        #expect(try room[1].shell("cd in; cat $(cat ../list) | xargs") == names)
    }

    @Test(
        "the sender reads a file once to hash it, and once to serve it",
        .enabled(if: getuid() == 0, "needs root")
    )
    func reads() throws {
        let room = try Household(["ada", "bob"])
        func bytesRead() throws -> Int {
            let pid = try #require(room[0].shell("huddle status").firstMatch(of: /pid (\d+)/)?.1)
            return try #require(Int(room[0].shell("awk '/^rchar/ { printf $2 }' /proc/\(pid)/io")))
        }
        let before = try bytesRead()
        try room[0].shell("head -c 8000000 /dev/urandom >file; huddle send --no-wait file")
        try room[1].eventually("huddle files get file")
        #expect((16_000_000..<20_000_000).contains(try bytesRead() - before))
    }

    @Test("the paths of open files are read by the command, because the node has other ones")
    func descriptors() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell(
            """
            huddle send /dev/fd/99 && false
            echo one | huddle send --no-wait /dev/stdin
            echo two >file; huddle send --no-wait /dev/stdin --name second <file
            huddle send --no-wait <(echo three) --name third
            """
        )
        try room[1].eventually("huddle files get stdin second third")
        #expect(try room[1].shell("cd \(received); cat stdin second third") == "one\ntwo\nthree\n")
    }

    @Test(
        "a pipe is sent to the XDG download folder, and its copy goes with the offer",
        .enabled(if: hasUserDirs, "needs xdg-user-dirs")
    )
    func pipe() throws {
        let room = try Household(["ada", "bob"])
        try room[1].shell(
            """
            mkdir -p config
            echo 'XDG_DOWNLOAD_DIR="$HOME/Télé chargements"' >config/user-dirs.dirs
            huddle down; huddle up --detach --loopback --accept all
            """
        )
        try room[0].shell("seq 100000 | huddle send - --name n.txt --no-wait")
        try room[1].eventually("seq 100000 | cmp - 'Télé chargements/Huddle/n.txt'")
        try room[0].shell("find . -name n.txt | grep .; huddle files rm --all")
        try room[0].eventually("! find . -name n.txt | grep .")
    }

    @Test("a signal ends the reading of a pipe, and nothing is offered")
    func interruptedPipe() throws {
        let room = try Household(["ada"])
        let code = try room[0].shell(
            """
            mkfifo fifo; "$(command -v huddle)" send - --name half <fifo &
            exec 3>fifo; seq 100000 >&3; kill $!; wait $! || echo $?
            """
        )
        #expect(code == "143\n")
        #expect(try room[0].shell("find . -name half; huddle files").hasPrefix("no files"))
    }

    @Test(
        .enabled(if: hasUserDirs, "needs xdg-user-dirs"),
        arguments: [
            (#"XDG_DOWNLOAD_DIR="$HOME/a \"b\"""#, #"/h/a "b""#),
            ("# XDG_DOWNLOAD_DIR=\"/no\"\r\n XDG_DOWNLOAD_DIR=\"/data\"\r\n", "/data"),
            (#"XDG_DOWNLOAD_DIR="$HOME/""#, nil), (#"XDG_DOWNLOAD_DIR="relative""#, nil), ("", nil),
        ] as [(String, String?)]
    )
    func downloadFolder(text: String, expected: String?) throws {
        let folder = URL.temporaryDirectory.appending(path: "huddle-config-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        try Data(text.utf8).write(to: folder.appending(path: "user-dirs.dirs"))
        #expect(DownloadFolder.configured(in: folder.path, home: "/h")?.description == expected)
    }

    @Test(
        "what cannot be read is reported, and the rest is sent",
        .enabled(if: system("unshare -U true") == 0, "needs user namespaces")
    )
    func unreadable() throws {
        let room = try Household(["ada", "bob"], options: ["--accept", "all"])
        // In a user namespace of its own, root cannot override permissions either.
        try room[0].shell(
            """
            huddle down; unshare -U --map-user 1 --map-group 1 huddle up --detach --loopback
            mkdir -p d/locked; echo x | tee d/secret d/open top >last; chmod 0 d/locked d/secret top
            """
        )
        try room[0].eventually("huddle status | grep '2 members'")
        let outcome = try room[0].startShell("huddle send d top last --to bob").finish()
        try room[0].shell("chmod 700 d/locked")
        #expect(
            outcome.code == 2 && outcome.errors.matches(of: /Permission denied/).count == 3,
            "\(outcome)"
        )
        try room[1].eventually("[ -e \(received)/last -a \"$(ls \(received)/d)\" = open ]")
    }

    @Test("one command sends more files than a member can have on offer")
    func many() throws {
        let room = try Household(["ada", "bob"], options: ["--accept", "all"])
        let output = try room[0].shell(
            "for n in $(seq 530); do echo $n >$n.txt; done; huddle send *.txt | grep -c '^bob received'"
        )
        #expect(output == "530\n")
        #expect(try room[1].shell("ls \(received) | wc -l") == "530\n")
        try room[0].shell("! huddle files | grep offered")
    }

    @Test("offers outlast a stop of all members, and reach only their recipients")
    func allStopped() throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[1].shell("huddle down")
        try room[2].shell("huddle down")
        try room[0].shell(
            """
            echo tea | tee gone note >open; huddle send note --to bob --no-wait
            huddle send gone --no-wait; huddle files rm gone; huddle send open --no-wait
            """
        )
        for _ in 1...2 {
            try room[0].shell("huddle down; huddle up --detach --loopback")
            try room[0].eventually("huddle files >list && grep open list && grep note list")
        }
        for home in room.homes.dropFirst() { try home.shell("huddle up --detach --loopback") }
        try room[1].eventually("huddle files get note open")
        try room[2].eventually("huddle files get open")
        #expect(try room[1].shell("cat \(received)/*; ! huddle files | grep gone") == "tea\ntea\n")
        #expect(try room[2].run("files", "get", "note").code == 2)
    }

    @Test("a stop or a crash while offers are restored loses none", arguments: [true, false])
    func interruptedRestore(isCrash: Bool) throws {
        let room = try Household(["ada"])
        let count = "$(huddle files | grep -c ' f[0-9]')"
        try room[0].shell(
            """
            for number in $(seq 130); do echo $number >f$number; done
            huddle send f* --no-wait; huddle down; huddle up --detach --loopback
            """
        )
        try room[0].eventually("[ \(count) -gt 0 ]")
        if isCrash { try room.kill() } else { try room[0].shell("huddle down") }
        try room.start()
        try room[0].eventually("[ \(count) = 130 ] && ! [ -e state/huddle/offers ]")
    }

    @Test("offers that wait to be restored stay in their room")
    func otherRoom() throws {
        // The list exists while Ada looks for the others; a crash in that time would leave it behind.
        let room = try Household(["ada", "bob", "cy"])
        try room[0].shell("echo x | tee secret >note; huddle send secret --no-wait")
        try room.kill()
        try room[0].shell(
            """
            huddle up --detach --loopback &
            until cp -p state/huddle/offers waiting 2>/dev/null; do sleep 0.01; done
            wait; huddle down; mv waiting state/huddle/offers
            rm -r state/huddle/rooms; huddle up --detach --loopback --room other
            huddle send note --no-wait; huddle down; huddle up --detach --loopback
            """
        )
        try room[0].eventually("! [ -e state/huddle/offers ] && huddle files | grep note")
        #expect(try !room[0].shell("huddle files").contains("secret"))
    }

    @Test("after a long stop of all members, offers return and nothing is received twice")
    func longStop() throws {
        let room = try Household(["ada", "bob"], options: ["--accept", "all"])
        try room[0].shell("echo tea >note; huddle send note --to bob")
        try room.kill()
        // Format 2 dates each record.
        for home in room.homes {
            try home.shell(#"sed -i 's/"state":/"date":1,&/' state/huddle/transfers.json"#)
        }
        try room[0].shell("huddle up --detach --loopback")
        try room[0].eventually("huddle files | grep note")
        try room[1].shell("huddle up --detach --loopback --accept all")
        try room[1].eventually("huddle files | grep 'note.*saved as'")
        #expect(try room[1].shell("ls \(received)") == "note\n")
    }

    @Test("a partial download is deleted once its offer has been missing for a week")
    func expiry() throws {
        let room = try Household(["ada"])
        try room[0].shell(
            """
            huddle down; touch old.part new.part; echo x >note
            printf '{"a":{"state":"receiving","part":"%s","unlistedSince":1},
                "b":{"state":"receiving","part":"%s","date":1}}' $PWD/old.part $PWD/new.part \\
                >state/huddle/transfers.json
            huddle up --detach --loopback; huddle send note --no-wait
            """
        )
        try room[0].eventually("! [ -e old.part ]")
        #expect(try room[0].shell("huddle down >/dev/null; ls *.part") == "new.part\n")
    }

    @Test("a removed member's offers end")
    func removal() throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[2].shell("echo x >unwanted; huddle send unwanted --no-wait")
        try room[1].shell("echo x >wanted; huddle send wanted --no-wait")
        try room[0].eventually("huddle files | grep unwanted")
        try room[0].shell("huddle remove cy")
        for home in room.homes.prefix(2) {
            try home.eventually("huddle files >list && grep ' wanted' list && ! grep unwanted list")
        }
    }
}
