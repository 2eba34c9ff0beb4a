import MeshFaults
import MeshWire
import Testing

@Suite("Fault texts") struct LinkConditionsTests {
    struct Row: CustomTestStringConvertible, Sendable {
        var text: String
        var conditions: LinkConditions
        var testDescription: String { text }

        init(_ text: String, _ change: (inout LinkConditions) -> Void) {
            self.text = text
            conditions = LinkConditions()
            change(&conditions)
        }
    }

    static let rows = [
        Row("") { _ in },
        Row("loss 5% delay 20ms") {
            $0.loss = .independent(0.05)
            $0.delay = .milliseconds(20)
        },
        Row("ge 1%/25%/100%/0%") {
            $0.loss = .gilbertElliott(GilbertElliott(enterBad: 0.01, leaveBad: 0.25))
        },
        Row("down mtu 1280B") {
            $0.isDown = true
            $0.mtuBytes = 1280
        },
        Row("duplicate 5% copies 2 corrupt 0.5% bits 3") {
            $0.duplicate = 0.05
            $0.copies = 2
            $0.corrupt = 0.005
            $0.corruptedBits = 3
        },
        Row("rate 10000000bit/s queue 25pkt") {
            $0.rateBitsPerSecond = 10_000_000
            $0.queue = .packets(25)
        },
        Row("queue 50ms delay 1500us jitter 8ms dist normal keep_order") {
            $0.queue = .time(.milliseconds(50))
            $0.delay = .microseconds(1500)
            $0.jitter = .milliseconds(8)
            $0.distribution = .normal
            $0.keepsOrder = true
        },
        Row("outage 5ms every 100ms police 10000000bit/s burst 60000B") {
            $0.outage = OutagePattern(length: .milliseconds(5), interval: .milliseconds(100))
            $0.policer = Policer(bitsPerSecond: 10_000_000, burstBytes: 60_000)
        },
        Row("slot 1ms 4ms") { $0.slotIntervals = .milliseconds(1)...(.milliseconds(4)) },
        Row("reorder 10% by 20ms") {
            $0.reorder = 0.1
            $0.reorderBy = .milliseconds(20)
        },
    ]

    @Test("a text gives these conditions and they give the text back", arguments: rows)
    func roundTrip(row: Row) throws {
        #expect(try LinkConditions(parsing: row.text) == row.conditions)
        #expect(row.conditions.description == row.text)
    }

    @Test("commas, equals signs and other units mean the same")
    func variants() throws {
        let plain = try LinkConditions(parsing: "loss 5% delay 20ms rate 1Mbit/s")
        let other = try LinkConditions(parsing: "loss=5%, delay=0.02s,rate=125kB/s")
        let halved = try LinkConditions(parsing: "rtt 40ms loss 5.0% rate 1000kbit/s")
        #expect(plain == other)
        #expect(plain == halved)
    }

    @Test(
        "netem's syntax, and any case and spacing, mean the same",
        arguments: [
            ("delay 100ms 10ms", "delay 100ms jitter 10ms"),
            ("delay 100msec 10msec 0% distribution normal", "delay 100ms jitter 10ms dist normal"),
            ("rate 10mbit limit 50", "rate 10000000bit/s queue 50pkt"),
            ("rate 1 Mb/s", "rate 1000000bit/s"), ("rate 1MB/s", "rate 8000000bit/s"),
            ("loss random 5%", "loss 5%"), ("loss 0 delay 0", ""),
            ("mtu 1280 loss 5 duplicate 1.5", "mtu 1280B loss 5% duplicate 1.5%"),
            ("loss gemodel 1% 10% 70% 0.1%", "ge 1%/10%/70%/0.1%"),
            ("every 1s outage 20ms", "outage 20ms every 1s"), ("outage 0 every 1s", ""),
            ("burst 15kB police 2mbit", "police 2000000bit/s burst 15000B"),
            ("police 2mbit", "police 2000000bit/s burst 65536B"),
            ("loss gemodel 10%", "ge 10%/90%/100%/0%"),
            ("Loss: 5 %;\r\nDELAY\u{a0}20 MS ± 5 ms", "loss 5% delay 20ms jitter 5ms"),
            ("sudo tc qdisc add dev eth0 root netem delay 1s", "delay 1s"),
        ]
    )
    func spellings(typed: String, meant: String) throws {
        let parser = try ConditionsParser(typed)
        #expect(parser.conditions.description == meant)
        #expect(parser.warnings == [])
    }

    @Test(
        "settings that contradict each other or have no effect are reported",
        arguments: [
            ("delay 5ms rtt 40ms", "delay and rtt contradict each other; only rtt applies"),
            (
                "preset wifi-busy loss 1%",
                "preset and loss contradict each other; only loss applies"
            ),
            ("queue 25pkt", "queue has no effect without rate"),
        ]
    )
    func contradictions(text: String, warning: String) throws {
        #expect(try ConditionsParser(text).warnings == [warning])
    }

    @Test("loss with a burst length becomes a chain that keeps the mean")
    func bursts() throws {
        let conditions = try LinkConditions(parsing: "loss 10% loss_burst 8")
        #expect(abs(conditions.loss.mean - 0.1) < 1e-12)
        guard case .gilbertElliott(let chain) = conditions.loss else {
            Issue.record("no chain")
            return
        }
        #expect(chain.leaveBad == 1.0 / 8)
    }

    @Test(
        "a bad text is refused with a hint",
        arguments: [
            ("loss 0.02", "2% or 0.02%"), ("loss 101%", "over 100%"), ("delay 20", "20ms or 20us"),
            ("delay -1ms", "40ms"), ("delay 25h", "24h"), ("los 5%", "did you mean loss?"),
            ("loss_corr 25%", "loss_burst"), ("loss", "loss 5%"), ("rate 0bit/s", "down"),
            ("loss 5% loss 6%", "twice"), ("loss 60% loss_burst 1", "burst / (1 + burst)"),
            ("loss_burst 3", "needs `loss`"), ("bits 65", "64"), ("queue infinite", "40ms"),
            ("delay nanms", "40ms"), ("delay 1e9s", "40ms"), ("dist gamma", "pareto"),
            ("ge 1%", "p/r/h/k"), ("ge 0%/0%", "p/r/h/k"), ("banana", "valid keywords are"),
            ("outage 5ms", "every 100ms"), ("every 1s", "outage 5ms"), ("outage 5", "5ms or"),
            ("outage 1s every 1s", "longer interval"), ("outage 1s every 0", "longer interval"),
            ("burst 60kB", "needs `police`"), ("police 1mbit burst 100B", "1500B"),
            ("loss 5% burst 3", "loss_burst"), ("police 10", "10Mbit/s or"),
            ("loss 0,5%", "decimal point"), ("rate 10mbps", "bytes to tc"),
            ("loss 1", "100% or 1%"), ("loss 101", "over 100%"), ("rate 10", "10Mbit/s or"),
            ("queue 25", "25pkt or 25B or 25ms"), ("mtu 1.5", "1.5kB"), ("dealy 1ms", "delay?"),
            ("loss 5% 25%", "correlation"), ("delay 9ms 1ms 25%", "correlation"),
            ("delay 9ms 1ms jitter 2ms", "twice"), ("reorder 25% gap 5", "not supported"),
            ("slot 4ms 1ms", "shorter time first"), ("slot 1ms packets 32", "not supported"),
        ]
    )
    func refused(text: String, hint: String) {
        let error = #expect(throws: FaultSyntaxError.self) { try LinkConditions(parsing: text) }
        #expect(error?.description.contains(hint) == true, "\(error?.description ?? "no error")")
    }
}
