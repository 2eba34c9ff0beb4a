import Foundation
import Testing

@Suite("Links that change, and nodes with disks", .sideBySide)
struct LabLinkTests {
    @Test("a link fault applies to its directions and its time, on top of the others")
    func linkFault() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab(
            "run",
            """
            { duration: "10s", nodes: 3, links: [{ delay: "10ms" }], workload: [{ kind: "stream", rate: "200/s" }],
              timeline: [{ at: "2s", fault: "link", from: "n1", to: "n2", for: "4s", delay: "40ms", id: "slow" },
                         { at: "4s", fault: "link", between: ["n2", "n1"], for: "4s", loss: "10%" },
                         { at: "4.5s", fault: "kill", node: "n3", restart: "1s" }],
              expect: ["fast.age(n1, n2).max < 11ms during 0s..1.9s", "fast.age(n1, n2).min >= 40ms during 2s..5.9s",
                       "fast.age(n1, n2).p50 < 11ms after slow.end", "fast.age(n1, n3).p50 < 11ms during 2s..4s",
                       "fast.loss(n1, n2) == 0% during 0s..3.9s", "fast.loss(n1, n2) > 5% during 4s..8s",
                       "fast.loss(n1, n2) == 0% during 8.1s..10s"] }
            """
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
        #expect(outcome.output.contains("n1 → n2, delay 40ms loss 10%: realized loss"))
    }

    @Test("a trace begins with its fault, and the report draws it")
    func trace() throws {
        let home = try Home()
        defer { home.remove() }
        try home.shell(
            """
            mkdir in; seq 100 100 1000 | cat - <(echo 2000) >'in/a, b.trace'
            echo '{ duration: "6s", nodes: 2, links: [{ rate: "9Mbit/s" }],
              workload: [{ kind: "stream", lane: "reliable", rate: "1/s", at: "2.56s" }, { kind: "bulk", bytes: "9kB" }],
              timeline: [{ at: "2.53s", fault: "link", from: "n1", trace: "a, b.trace", for: "0.9s" }],
              expect: ["reliable.latency.max > 70ms during 2.5s..2.6s", "reliable.latency.max < 71ms"] }' >in/x.json5
            huddle lab run in/x.json5 --out out >&2
            grep -q 'class="area' out/report.html
            """
        )
    }

    @Test("a running node and the relay load a trace from the caller's folder")
    func traceInCommands() throws {
        let household = try Household(["ada"])
        let output = try household[0].shell(
            """
            mkdir sub; cd sub; echo 1 >'a b'; printf '1\\nx' >bad; mkfifo pipe; yes 1 | head -c 17000000 >large
            huddle fault set trace 'a b' delay 1ms
            for file in bad pipe large none; do huddle fault set "trace $file" 2>&1 || test $? = 2; done
            huddle lab relay --listen 1 --to 2 --fault 'trace bad' 2>&1 || test $? = 2
            """
        )
        for text in [
            #"/sub/a b" delay 1ms"#, "/sub/bad:2: expected", "not a regular file",
            "large:8388609: a trace file has at most", "no file", "trace: bad:2:",
        ] {
            #expect(output.contains(text), "\(output)")
        }
    }

    @Test(
        "mistakes in the new keys are located",
        arguments: [
            (
                #"timeline: [{ at: "1s", fault: "link", between: ["n1", "n2"] }]"#,
                "needs a condition"
            ),
            (
                #"timeline: [{ at: "1s", fault: "link", node: "n1", loss: "5%" }]"#,
                "'node' does not apply"
            ),
            (
                #"timeline: [{ at: "1s", fault: "kill", node: "n1", loss: "5%" }]"#,
                "'loss' does not apply"
            ),
            (
                #"timeline: [{ at: "1s", fault: "link", loss: "90%" }, { at: "2s", fault: "link", loss_burst: 2 }]"#,
                "loss_burst"
            ),
            (#"timeline: [{ at: "1s", fault: "power-cut", node: "n9" }]"#, "unknown node"),
            (#"links: [{ trace: "none" }]"#, "there is no file"),
            (#"room: { durable: "yes" }"#, "true or false"),
            (
                #"workload: [{ kind: "program", command: "python3 x.py" }]"#,
                "a program and its arguments"
            ),
        ]
    )
    func mistakes(keys: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab("check", #"{ duration: "4s", nodes: 2,\#n\#(keys) }"#)
        #expect(
            outcome.code == 2 && outcome.errors.contains(/:2:\d+:/)
                && outcome.errors.contains(cause),
            "\(outcome.errors)"
        )
    }

    @Test(
        "writes survive a power cut of all nodes only on disks",
        arguments: ["simulated", "processes"],
        [true, false]
    )
    func powerCut(backend: String, isDurable: Bool) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab(
            "run",
            """
            { duration: "12s", backend: "\(backend)", nodes: 2, room: { durable: \(isDurable) },
              workload: [{ kind: "state", rate: "20/s", for: "3s" }],
              timeline: [{ at: "2.952s", fault: "power-cut", restart: "0.5s" }], expect: ["state.lost_writes == 0"] }
            """
        )
        #expect(outcome.code == (isDurable ? 0 : 3), "\(outcome.output)\(outcome.errors)")
    }
}
