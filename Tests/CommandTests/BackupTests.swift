import Huddle
import HuddleClient
import HuddleControl
import Testing

@Suite("Exporting and importing values", .sideBySide, .serialized)
struct BackupTests {
    private static let dump = "huddle values export"

    @Test("text and binary values arrive in another room as they were")
    func roundTrip() throws {
        let (old, new) = (try Household(["ada"]), try Household(["bob"]))
        let seed = #"{"values":[{"key":"icon","value":"00FF0a","encoding":"hex"}]}"#
        try old[0].shell(
            """
            huddle values import - <<<'\(seed)'
            huddle values set 'café "1"' $'two\\nlines'; huddle values set empty ''
            huddle values export backup.json
            """
        )
        #expect(try old[0].shell("stat -c %a backup.json") == "600\n")
        let text = try old[0].shell("base64 -w0 backup.json")
        #expect(
            try new[0].shell("base64 -d <<<\(text) | huddle values import -")
                == "imported 3 values\n"
        )
        #expect(try new[0].shell(Self.dump) == old[0].shell("cat backup.json"))
        #expect(
            try new[0].shell("huddle values get icon --no-newline | od -An -tx1") == " 00 ff 0a\n"
        )
        try new[0].shell("huddle values list --json | iconv -f UTF-8 -t UTF-16 >wide.json")
        for command in [
            "huddle values import wide.json", "huddle values import - <wide.json",
            #"{ printf '\xef\xbb\xbf'; huddle values list --json; } | huddle values import -"#,
        ] {
            #expect(try new[0].shell(command) == "imported 3 values\n", "\(command)")
        }
        let piped = try new[0].shell("cat wide.json | huddle values import - 2>&1 || test $? = 2")
        #expect(piped.contains("it is not UTF-8"))
    }

    @Test("1,024 values are replaced in one write, which reaches the others and survives a crash")
    func full() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell(
            """
            for name in one two; do
                python3 -c 'import json, os, sys; print(json.dumps({"values": [
                    {"key": f"{sys.argv[1]}{n}", "value": os.urandom(960).hex(), "encoding": "hex"}
                    for n in range(1024)]}))' $name >$name.json
            done
            huddle values import one.json
            """
        )
        try room[1].shell("huddle values set one0 other")
        let result = try room[0].shell("huddle values import two.json --replace")
        #expect(result == "imported 1024 values, and deleted 1024\n")
        let revisions = #"huddle values list --json | grep -o '"revision":"[^"]*"' | uniq -c"#
        #expect(try room[1].shell("\(revisions) | awk '{ print $1 }'") == "1024\n")
        try room[1].shell("huddle values export copy.json; huddle values import copy.json")
        let after = try room[1].shell(Self.dump)
        try room.kill()
        try room.start()
        try room[0].eventually(Self.dump)
        #expect(try room[0].shell(Self.dump) == after)
    }

    @Test("a plain export holds all sessions, and a plain import brings each one back")
    func allSessions() throws {
        let (old, new) = (try Household(["ada"]), try Household(["bob"]))
        let client = try ControlClient(path: old[0].socket)
        var quizzes: [String] = []
        for round in 1...2 {
            let reply = try client.ask(.startSession(activity: "quiz")).parse()
            quizzes.append(try #require(reply["session"]?.text))
            try old[0].shell("huddle values set round \(round) --session \(quizzes[round - 1])")
        }
        let backup = "\(old[0].folder)/backup.json"
        let exported = try old[0].shell(
            """
            huddle values import - --session chess <<<'{"version":1,"values":[{"key":"turn","value":"black"}]}' >&2
            huddle values set turn mine >&2; huddle values export \(backup)
            """
        )
        #expect(exported.hasPrefix("exported 4 values"))

        #expect(
            try new[0].shell("huddle values import \(backup)")
                == "imported 4 values into 4 sessions\n"
        )
        #expect(try new[0].shell("huddle values get turn") == "mine\n")
        #expect(try new[0].shell("huddle values get turn --session chess") == "black\n")
        for (index, id) in quizzes.enumerated() {
            let round = try new[0].shell("huddle values get round --session quiz-\(id)")
            #expect(round == "\(index + 1)\n")
        }

        // In the same room, the values return to the sessions that they came from.
        try old[0].shell(
            """
            huddle values set round 9 --session \(quizzes[1]); huddle values set turn white --session chess
            huddle values import \(backup) --session chess
            [ $(huddle values get turn --session chess) = black ]
            [ $(huddle values get round --session \(quizzes[1])) = 9 ]
            huddle values import \(backup); huddle values export | cmp - \(backup)
            """
        )
        let missing = try old[0].run("values", "import", backup, "--session", "go")
        #expect(missing.code == 2 && missing.errors.contains("it has room, quiz-"))
    }

    @Test("an export shows one state while a client writes to two sessions in turn")
    func oneState() throws {
        let room = try Household(["ada"])
        try room[0].shell(
            """
            huddle values import - --session copy <<<'{"values":[{"key":"n","value":"0"}]}'
            huddle values set n 0
            (for n in $(seq 40); do huddle values set n $n; huddle values set n $n --session copy; done; touch finished) &
            until [ -e finished ]; do
                read -r first second < <(huddle values export | grep -o '"value":"[0-9]*' | cut -d'"' -f4 | xargs)
                [ $first = $second ] || [ $first = $((second + 1)) ]
                [ $SECONDS -lt 120 ]
            done
            """
        )
    }

    @Test("a faulty file changes nothing, and the error names the fault")
    func faulty() throws {
        let room = try Household(["ada"])
        let good = #"{"key":"a","value":"1"}"#
        for (text, reason) in [
            (#"{"values":[\#(good)"#, "not complete"), ("", "not complete"), ("[]", "no list"),
            (#"{"version":3,"values":[\#(good)]}"#, "version 3"),
            (#"{"version":2,"values":[\#(good)],"session":[]}"#, "no list named 'sessions'"),
            (#"{"values":[\#(good)],"sessions":[{"values":[]}]}"#, "session 1 needs"),
            (#"{"values":[\#(good)],"sessions":[{"name":"room","values":[]}]}"#, "session 1 needs"),
            (#"{"values":[\#(good)],"sessions":[{"name":"x","values":[{}]}]}"#, "'x': entry 1"),
            (
                #"{"values":[\#(good)],"sessions":[{"name":"x","values":[]},{"name":"x","values":[]}]}"#,
                "occurs twice"
            ),
            (#"{"values":[\#(good),\#(good)]}"#, "'a' occurs twice"),
            (#"{"values":[\#(good),{"key":"","value":""}]}"#, "entry 2"),
            (#"{"values":[\#(good),{"key":"b","value":7}]}"#, "in quotes"),
            (#"{"values":[\#(good),{"key":"b","value":"f","encoding":"hex"}]}"#, "two hexadecimal"),
            (#"{"values":[\#(good),{"key":"b","value":"ff","encodng":"hex"}]}"#, "'encodng'"),
        ] {
            try room[0].shell("printf %s '\(text)' >bad.json")
            let refused = try room[0].run("values", "import", "\(room[0].folder)/bad.json")
            #expect(refused.code == 2 && refused.errors.contains(reason), "\(refused.errors)")
        }
        #expect(try room[0].run("values", "import", "/dev/zero").errors.contains("400 MiB"))
        #expect(try room[0].run("values", "get", "a").code == 1)
    }

    @Test("a failed export keeps the last backup, and a pipe is not replaced")
    func failedExport() throws {
        let room = try Household(["ada"])
        try room[0].shell("mkfifo pipe; huddle values export pipe && false; test -p pipe")
        try room[0].shell("echo old >backup.json; huddle down")
        #expect(try room[0].run("values", "export", "\(room[0].folder)/backup.json").code != 0)
        #expect(try room[0].shell("cat backup.json") == "old\n")
    }
}
