import MeshFaults
import MeshWire
import Testing

@Suite("Fault rules of a running node")
struct FaultRulesTests {
    private static let address = SocketAddress(10, 0, 0, 2, port: 9)

    private func rule(
        _ text: String,
        peer: FaultPeer? = nil,
        _ direction: FaultDirection = .outgoing,
        until seconds: Int? = nil
    ) throws -> FaultRule {
        let expiry = seconds.map { Instant.zero + .seconds($0) }
        return try FaultRule(
            LinkConditions(parsing: text),
            peer: peer,
            direction: direction,
            expiry: expiry
        )
    }

    private func delays(
        _ rules: inout FaultRules,
        _ direction: FaultDirection = .outgoing,
        at seconds: Int = 0
    ) -> [Duration]? {
        rules.judge(
            byteCount: 100,
            direction: direction,
            address: Self.address,
            node: nil,
            now: .zero + .seconds(seconds)
        )?.map(\.delay)
    }

    @Test("a temporary rule hides an older one only until it expires")
    func expiry() throws {
        var rules = FaultRules(seed: 1)
        rules.add(try rule("delay 1s"))
        rules.add(try rule("delay 2s", until: 10))
        #expect(delays(&rules, at: 9) == [.seconds(2)])
        #expect(delays(&rules, at: 10) == [.seconds(1)])
        #expect(rules.entries.map(\.id) == [1])
    }

    @Test("conditions for all peers replace those of their direction, and leave cuts")
    func replacement() throws {
        var rules = FaultRules(seed: 1)
        rules.add(FaultRule(nil, peer: .port(9), direction: .incoming))
        rules.add(try rule("delay 1s", peer: .port(9)))
        rules.add(try rule("delay 2s", .both))
        rules.add(try rule("delay 3s"))
        #expect(rules.entries.map(\.id) == [1, 3, 4])
        #expect(delays(&rules) == [.seconds(3)])
        #expect(delays(&rules, .incoming) == [])
        rules.remove { $0.rule.isCut }
        #expect(delays(&rules, .incoming) == [.seconds(2)])
        rules.add(try rule("loss 0", .both))
        #expect(rules.entries.isEmpty)
    }

    @Test("the rate of a rule for all peers limits them together")
    func sharedRate() throws {
        var rules = FaultRules(seed: 1)
        rules.add(try rule("rate 1Mbit/s"))
        let delays = try [1, 2].map { (number: UInt8) in
            let node = try #require(NodeID([UInt8](repeating: number, count: 32)))
            return rules.judge(
                byteCount: 972,
                direction: .outgoing,
                address: Self.address,
                node: node,
                now: .zero
            )?.first?.delay
        }
        #expect(delays == [.milliseconds(8), .milliseconds(16)])
    }

    @Test("the counters match what happened to the packets")
    func counters() throws {
        var rules = FaultRules(seed: 1)
        rules.add(try rule("loss 20% delay 5ms"))
        let lost = (0..<1000).count { _ in delays(&rules) == [] }
        #expect((160...240).contains(lost))
        #expect(rules.entries[0].counters.lost == UInt64(lost))
        #expect(rules.entries[0].counters.delivered == UInt64(1000 - lost))
    }
}
