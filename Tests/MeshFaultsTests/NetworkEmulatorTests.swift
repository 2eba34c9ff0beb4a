import MeshFaults
import MeshWire
import Testing

@Suite("Datagrams behind the fault rules of a node or relay")
struct NetworkEmulatorTests {
    private static let route = NetworkEmulator.Route(
        .outgoing,
        address: SocketAddress(10, 0, 0, 2, port: 9),
        standsAlone: true
    )

    private func rule(_ text: String, until expiry: Instant? = nil) throws -> FaultRule {
        try FaultRule(LinkConditions(parsing: text), direction: .outgoing, expiry: expiry)
    }

    private func emulator(_ rules: FaultRule..., seed: UInt64 = 1) -> NetworkEmulator {
        var emulator = NetworkEmulator(FaultRules(seed: seed))
        for rule in rules { emulator.rules.add(rule) }
        return emulator
    }

    /// Returns whether the datagram passed at once.
    @discardableResult
    private func submit(
        _ bytes: [UInt8],
        to emulator: inout NetworkEmulator,
        at now: Instant = .zero
    ) -> Bool {
        NetworkEmulator.passesAtOnce(emulator.submit(bytes.raw, on: Self.route, now: now))
    }

    /// Follows the deadlines to the end, and returns each datagram with its time in milliseconds.
    private func drain(_ emulator: inout NetworkEmulator) -> [(bytes: [UInt8], time: Int)] {
        var released: [(bytes: [UInt8], time: Int)] = []
        while let now = emulator.deadline {
            while let datagram = emulator.popDue(now: now) {
                released.append((datagram.bytes, Int((now - .zero).milliseconds.rounded())))
            }
        }
        return released
    }

    @Test(
        "every datagram is delivered, held or dropped for a named cause",
        arguments: 1...100 as ClosedRange<UInt64>
    )
    func accounting(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let settings = [
            "loss 20%", "duplicate 30% copies 3", "corrupt 10%", "delay 30ms jitter 20ms",
            "mtu 900B",
            "outage 20ms every 100ms", "police 2Mbit/s burst 5kB", "slot 1ms 4ms", "reorder 20%",
        ]
        func conditions() throws -> LinkConditions {
            let rate = ["", "rate 100kbit/s queue 20pkt", "rate 5Mbit/s"][Int(random.next() % 3)]
            return try LinkConditions(
                parsing: (settings.filter { _ in random.happens(0.4) } + [rate]).joined(
                    separator: " "
                )
            )
        }
        var emulator = emulator(try rule("delay 1ms"), seed: seed)
        var (now, sent, arrived) = (Instant.zero, 0 as UInt64, 0 as UInt64)
        for _ in 0..<500 {
            now += random.duration(in: .zero ... .milliseconds(4))
            if random.happens(0.02) { emulator.rules.setConditions(try conditions(), ofRule: 1) }
            while emulator.popDue(now: now) != nil { arrived += 1 }
            if submit(Array(repeating: 0, count: Int(random.next() % 1200)), to: &emulator, at: now)
            {
                arrived += 1
            }
            sent += 1
            let all = emulator.rules.entries[0].counters
            try #require(all.submitted == sent && all.delivered == arrived)
            for done in emulator.rules.entries[0].periods {
                try #require(
                    done.submitted + done.copies == done.delivered + done.held + done.cut
                        + done.lost + done.overflowed
                )
            }
        }
        let held = emulator.rules.entries[0].counters.held
        let rest = drain(&emulator)
        #expect(rest.count == Int(held) && emulator.rules.entries[0].counters.held == 0)
    }

    @Test("what finds no room counts as overflowed")
    func overflow() throws {
        var emulator = emulator(try rule("delay 8s"))
        for _ in 0..<1500 { submit(Array(repeating: 0, count: 60_000), to: &emulator) }
        let arrived = drain(&emulator).count
        let done = emulator.rules.entries[0].counters
        #expect((1100...1118).contains(arrived) && done.delivered == UInt64(arrived))
        #expect(done.overflowed == UInt64(1500 - arrived))
    }

    @Test("the delay is measured when a datagram leaves, with its route and its bit errors")
    func measuredDelay() throws {
        var emulator = emulator(try rule("delay 5ms corrupt 100%"))
        submit([0, 0], to: &emulator)
        let early = emulator.popDue(now: .zero + .milliseconds(4))
        let late = emulator.popDue(now: .zero + .milliseconds(200))
        #expect(early == nil && late?.route.standsAlone == true)
        #expect(late?.bytes.map(\.nonzeroBitCount).reduce(0, +) == 1)
        #expect(emulator.rules.entries[0].counters.delay == .milliseconds(200))
    }

    @Test(
        "a change of rate applies to what is queued",
        arguments: ["change", "replace", "expire", "remove"]
    )
    func rateChange(way: String) throws {
        // With its headers, each datagram takes 100 ms at the slow rate, and 1 ms at the fast one.
        let (slow, fast) = ("rate 80kbit/s queue 10pkt", "rate 8Mbit/s queue 2pkt")
        let change = Instant.zero + .milliseconds(150)
        var emulator = try emulator(rule(fast), rule(slow, until: way == "expire" ? change : nil))
        for number in 0..<5 as Range<UInt8> {
            submit(Array(repeating: number, count: 972), to: &emulator)
        }
        let first = emulator.popDue(now: .zero + .milliseconds(100))
        switch way {
        case "change": emulator.rules.setConditions(try LinkConditions(parsing: fast), ofRule: 2)
        case "replace": emulator.rules.add(try rule(fast))
        case "remove": emulator.rules.remove { _ in true }
        default: break
        }
        if way != "expire" { emulator.update(now: change) }
        let rest = drain(&emulator)
        #expect(first?.bytes[0] == 0 && rest.map { $0.bytes[0] } == [1, 2, 3, 4])
        #expect(
            rest.map(\.time) == (way == "remove" ? [150, 150, 150, 150] : [151, 152, 153, 154])
        )
    }

    @Test("a link that slows down delays what is queued, and not what is on its way")
    func slowdown() throws {
        var emulator = emulator(try rule("rate 8Mbit/s delay 10ms"))
        for _ in 0..<3 { submit(Array(repeating: 0, count: 972), to: &emulator) }
        emulator.rules.setConditions(
            try LinkConditions(parsing: "rate 80kbit/s delay 10ms"),
            ofRule: 1
        )
        emulator.update(now: .zero + .milliseconds(1))
        let times = drain(&emulator).map(\.time)
        #expect(times == [11, 111, 211])
    }
}
