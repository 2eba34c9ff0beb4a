import Foundation
import Testing

@Suite("The lab does what a file asks, or says that it did not", .sideBySide)
struct LabRealismTests {
    private static let stream = #"workload: [{ kind: "stream", rate: "100/s" }]"#

    @Test(
        "a condition without an effect makes the run invalid",
        arguments: [
            (#"links: [{ outage: "2s", every: "60min" }]"#, "no outage"),
            (
                #"timeline: [{ at: "1s", fault: "link", for: "1s", loss: "0.001%" }]"#,
                "affected no packet"
            ),
            (
                #"timeline: [{ at: "1s", fault: "link", for: "1s", mtu: 65000 }]"#,
                "affected no packet"
            ),
            (
                #"timeline: [{ at: "1s", fault: "link", for: "1s", delay: "0.2ms" }]"#,
                "changed no condition"
            ),
        ]
    )
    func idle(keys: String, problem: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab(
            "run",
            #"{ duration: "3s", nodes: 2, \#(Self.stream), \#(keys) }"#
        )
        #expect(outcome.code == 1 && outcome.output.contains(problem), "\(outcome.output)")
    }

    @Test(
        "these runs are valid, and pass",
        arguments: [
            #"links: [{ loss: "10%", outage: "40ms", every: "100ms" }], \#(stream), expect: ["fast.delivered > 0"]"#,
            #"""
            links: [{ rate: "10Mbit/s", delay: "10ms", queue: "100pkt" }], workload: [{ kind: "bulk", for: "6s" }],
            timeline: [{ at: "2s", fault: "link", from: "n1", for: "1s", rate: "50kbit/s" }],
            expect: ["bulk.goodput > 5Mbit/s during 4s..6s"]
            """#,
        ]
    )
    func valid(keys: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab("run", #"{ duration: "20s", nodes: 2, \#(keys) }"#)
        #expect(outcome.code == 0, "\(outcome.output)")
    }

    @Test("overlapping pauses end with the later one", arguments: ["simulated", "processes"])
    func overlappingPauses(backend: String) throws {
        let home = try Home()
        defer { home.remove() }
        let pauses = (1...8).map { #"{ at: "\#($0)00ms", fault: "pause", node: "n2", for: "5s" }"# }
        let outcome = try home.lab(
            "run",
            """
            { duration: "7s", backend: "\(backend)", nodes: 2, workload: [{ kind: "echo" }],
              timeline: [\(pauses.joined(separator: ","))], expect: ["rtt.max > 3s", "rtt.max < 30s"] }
            """
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
    }

    @Test("the verdict says that the nodes got too little time")
    func starved() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            echo 'node=$(ps -o ppid= $PPID); kill -STOP $node; sleep 1; kill -CONT $node' >p.sh
            echo '{ duration: "4s", nodes: 2, workload: [{ kind: "program", command: ["sh", "p.sh"], at: "1s", grace: "60s" }] }' >x.json5
            huddle lab run x.json5 --backend processes --allow-programs --out out
            grep -q '"warnings"' out/result.json; grep -q 'too busy' out/report.html
            """
        )
        #expect(output.contains("too busy") && output.contains("passed (real, processes); warning"))
    }

    @Test("a run that breaks off leaves no earlier verdict in its folder")
    func reusedFolder() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            echo '{ duration: "1s", nodes: 2, links: [{ loss: "0%" }] }' >x.json5; sed s/0%/100%/ x.json5 >y.json5
            huddle lab run x.json5 --out out >&2; echo mine >out/notes
            huddle lab run y.json5 --out out >&2 || echo $?; ls out
            """
        )
        #expect(output == "4\nnotes\n")
    }

    @Test(
        "a study has means, intervals and a column for each parameter, and can vary a trace's start"
    )
    func study() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            { seq 5 5 4000; seq 4100 100 8000; } >t.trace
            echo '{ duration: "2s", nodes: 2, repeat: 4, trace_offset: "none", links: [{ trace: "t.trace" }],
              workload: [{ kind: "stream", lane: "reliable" }], matrix: { delay: ["10ms", "20ms"], queue: ["9pkt", "99pkt"] } }' >x.json5
            sed s/none/random/ x.json5 >y.json5
            { huddle lab run x.json5 --out x; huddle lab run y.json5 --out y; } >&2
            grep -q 'line c1 d1' y/report.html; grep -q ' ms ± ' y/report.html
            python3 - <<'END'
            import csv, json, statistics
            for name in 'xy':
                row = next(r for r in csv.DictReader(open(name + '/summary.csv')) if r['metric'] == 'reliable.latency.max')
                values = [run['metrics'][row['metric']] for run in json.load(open(name + '/result.json'))['runs'][:4]]
                margin = 3.1824 * statistics.stdev(values) / 2
                assert abs(float(row['high_95']) - statistics.mean(values) - margin) < 0.05, (row, values)
                print(row['delay'], row['queue'], row['seeds'], margin > 20)
            print(*list(csv.DictReader(open('y/samples.csv')))[-1].keys())
            END
            """
        )
        #expect(
            output
                == "10ms 9pkt 4 False\n10ms 9pkt 4 True\nt_s run seed from to metric value delay queue flow\n"
        )
    }
}
