import Foundation
import Glibc
import Huddle
import Testing

@Suite("Sending files", .sideBySide, .serialized)
struct FilesTests {
    private let received = "Downloads/Huddle"

    @Test("files and folders arrive identical, and overwrite nothing")
    func identical() throws {
        let room = try Household(["ada", "bob"], options: ["--accept", "all"])
        try room[1].shell("mkdir -p \(received); echo mine >\(received)/a.bin")
        let errors = try room[0].shell(
            """
            head -c 3000000 /dev/urandom >a.bin; : >empty; echo x >.hidden
            mkdir -p d/sub/none; cp a.bin d/; : >d/zero; echo x >d/$'caf\\xe9'
            for n in $(seq 500); do echo $n >d/sub/$n; done
            ln -s /etc/passwd d/link
            huddle send a.bin d empty .hidden 2>&1; rm d/link
            """
        )
        #expect(errors.contains("skipped link") && errors.contains("bob received d"), "\(errors)")
        let source = room[0].folder
        try room[1].shell("cd \(received); diff -r d \(source)/d; cmp 'a (2).bin' \(source)/a.bin")
        #expect(
            try room[1].shell("cd \(received); cat a.bin; LC_ALL=C ls -A")
                == "mine\n_.hidden\na (2).bin\na.bin\nd\nempty\n"
        )
    }

    @Test("nothing is stored without consent, and only recipients can have a file")
    func consent() throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[0].shell("echo tea >note; echo more >other; huddle send note --to bob --no-wait")
        let sender = try room[0].startShell("huddle send other")
        for home in room.homes.dropFirst() {
            try home.eventually("huddle files | grep 'other .*offered'")
            try home.shell("huddle files decline other; ! [ -e Downloads ]")
        }
        #expect(sender.finish().output.contains("cy declined other"))
        #expect(try room[2].run("files", "get", "note").code == 2)
        #expect(
            try room[1].shell("huddle files get note here >/dev/null; cat here/note") == "tea\n"
        )
        try room[0].shell("huddle files rm note")
        try room[1].eventually("! huddle files | grep note")
    }

    @Test("a receiver serves the others after the sender has left, also after its own restart")
    func senderLeaves() throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[0].shell("mkdir d; head -c 1000000 /dev/urandom >d/a; huddle send d --no-wait")
        try room[1].eventually("huddle files get d")
        try room[0].shell("huddle down")
        try room[1].shell("huddle down; huddle up --detach --loopback")
        try room[2].shell("huddle files get d; cmp \(received)/d/a \(room[0].folder)/d/a")
    }

    @Test("a transfer resumes after the receiver is killed, without fetching its chunks again")
    func resumes() throws {
        let room = try Household(["ada", "bob"], options: ["--accept", "all"])
        try room[0].shell(
            "head -c 40000000 /dev/urandom >a; huddle fault set 'rate 40Mbit/s'; huddle send a --no-wait"
        )
        try room[1].eventually("huddle files | grep -E 'receiving [5-9][0-9]%'")
        try room[1].shell("printf XXXX | dd of=$(echo \(received)/.huddle*) conv=notrunc")
        kill(try room[1].processID, SIGKILL)
        try room[1].eventually("! huddle status")
        try room[1].shell("huddle up --detach --loopback")
        try room[1].eventually("cmp \(received)/a \(room[0].folder)/a")
        let peers = try room[1].run("peers", "--json").output
        let bytes = try #require(
            peers.firstMatch(of: /"bytesReceived":(\d+)/).flatMap { Int($0.1) }
        )
        #expect(bytes < 25_000_000)
    }

    @Test("a partial or saved copy that another program changes is fetched again")
    func tampering() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell(
            "head -c 4000000 /dev/urandom >a; huddle fault set 'rate 8Mbit/s'; huddle send a --no-wait"
        )
        try room[1].eventually("huddle files accept a in")
        try room[1].eventually("huddle files | grep -E 'receiving [0-9]|saved'")
        try room[1].shell("find in -type f -exec truncate -s0 {} +")
        try room[0].shell("huddle fault clear")
        for _ in 0..<2 {
            try room[1].shell(
                "copy=$(huddle files get a | cut -c7-); cmp \"$copy\" \(room[0].folder)/a; echo >\"$copy\""
            )
        }
    }

    @Test("a member that has left is not awaited")
    func leaver() throws {
        let room = try Household(["ada", "bob", "cy"], options: ["--accept", "all"])
        try room[0].shell("echo tea >a; huddle send a")
        try room[2].shell("huddle leave")
        try room[0].eventually("! huddle status | grep cy")
        #expect(try room[0].shell("huddle send a | tail -n +2") == "bob received a\n")
    }

    @Test("a source that changes and a disk that refuses writes are reported")
    func failures() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell(
            "head -c 3000000 /dev/urandom | tee a >b; echo >>b; huddle send b --no-wait"
        )
        let sender = try room[0].startShell("huddle send a")
        try room[1].eventually("huddle files | grep ' a '")
        try room[0].shell("head -c 3000000 /dev/urandom >a")
        try room[1].shell("huddle files accept a")
        let outcome = sender.finish()
        #expect(outcome.code == 1 && outcome.errors.contains("has changed"), "\(outcome)")
        try room[1].eventually("! huddle files | grep ' a '")

        try room[1].shell("trap '' XFSZ; huddle down; huddle up --detach --loopback --ephemeral")
        try room[1].eventually("huddle files | grep ' b '")
        try room[1].shell("prlimit --pid \(room[1].processID) --fsize=1000000:")
        #expect(try room[1].run("files", "get", "b").errors.contains("File too large"))
        try room[1].shell("prlimit --pid \(room[1].processID) --fsize=unlimited:")
        try room[1].shell("huddle files get b; cmp \(received)/b \(room[0].folder)/b")
    }
}
