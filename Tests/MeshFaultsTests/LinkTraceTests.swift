import MeshFaults
import MeshWire
import Testing

@Suite("Recorded links") struct LinkTraceTests {
    private func trace(_ text: String) throws(FaultSyntaxError) -> LinkTrace {
        try LinkTrace(name: "t", parsing: Array(text.utf8))
    }

    /// Returns the millisecond at which each packet leaves, given its arrival and its size with headers.
    private func departures(
        _ text: String,
        _ conditions: String = "",
        _ packets: [(Double, Int)]
    ) throws -> [Double?] {
        let loaded = try trace(text)
        let parser = try ConditionsParser("trace t \(conditions)") { _ in loaded }
        var link = LinkFaults(parser.conditions, seed: 1, from: "a", to: "b")
        return packets.map { time, size in
            let arrival = Duration.microseconds(Int(time * 1000))
            return link.submit(byteCount: size - 28, now: .zero + .seconds(7) + arrival).first.map {
                (arrival + $0.delay).milliseconds
            }
        }
    }

    @Test("departures follow Mahimahi's rules")
    func table() throws {
        // The opportunities are at 2, 2, 5, 10, and then at 12, 12, 15, 20, and so on.
        let table: [(arrival: Double, size: Int, departure: Double)] = [
            (0, 1500, 2),  // Fills the first.
            (0, 1000, 2),  // Leaves 500 bytes of the second.
            (1, 500, 2),  // Takes those.
            (1, 100, 5),
            (5.5, 100, 10),  // The rest of the one at 5 is wasted.
            (6, 4000, 12),  // 1,400 bytes at 10, 1,500 at 12, and 1,100 more at 12.
            (6, 401, 15),  // One byte too many for the rest.
            (20, 1500, 20),  // Just in time.
            (20, 29, 22),
            (1000.001, 1500, 1002),
        ]
        #expect(
            try departures("2\n2\n5\n10\n", "", table.map { ($0.arrival, $0.size) })
                == table.map(\.departure)
        )
        // An opportunity at 0 coincides with the last of the previous repetition.
        #expect(
            try departures("0\n4\n", "delay 10ms", Array(repeating: (0, 1500), count: 4)) == [
                10, 14, 14, 18,
            ]
        )
    }

    @Test("the queue drops at its tail", arguments: ["queue 2pkt", "queue 3000B", "queue 20ms"])
    func queue(limit: String) throws {
        #expect(
            try departures("10", limit, [(0, 1500), (0, 1500), (0, 1500), (10, 1500)]) == [
                10, 20, nil, 30,
            ]
        )
    }

    @Test(
        "line ends, spaces and comments change nothing",
        arguments: [
            "1\r\n3\r\n", "1\r3", "1\n\n 3\t\n\n", "# generated\n01 # first\n3",
        ]
    )
    func spelling(text: String) throws { #expect(try trace(text) == trace("1\n3\n")) }

    @Test(
        "a bad file is refused with its line",
        arguments: [
            ("", "t:1: a trace needs"), ("0\n0", "t:2: a trace needs"),
            ("1\r\n\r\n1.5", "t:3: expected one whole"),
            ("1\n-2", "t:2: expected"), ("1,2", "t:1: expected"), ("5\n4", "t:2: 4 is less"),
            ("1\n99999999999999999999999", "t:2: a time counts"),
        ]
    )
    func refusal(text: String, reason: String) {
        #expect(
            #expect(throws: FaultSyntaxError.self) { try trace(text) }?.reason.hasPrefix(reason)
                == true
        )
    }

    @Test("a file's name may contain separators, and excludes a rate")
    func syntax() throws {
        let loaded = try trace("1")
        for (text, name) in [
            ("loss 5%, trace=a:1,2.t, delay 1ms", "a:1,2.t"),
            ("delay 1ms TRACE 'my netem' loss 5%", "my netem"),
        ] {
            var names: [String] = []
            let parser = try ConditionsParser(text) { name in
                names.append(name)
                return loaded
            }
            #expect(names == [name])
            #expect(parser.conditions.description == #"loss 5% trace "t" delay 1ms"#)
        }
        #expect(throws: FaultSyntaxError.self) {
            try ConditionsParser("trace t rate 1mbit") { _ in loaded }
        }
        #expect(throws: FaultSyntaxError.self) { try LinkConditions(parsing: "trace t") }
    }
}
