import MeshFaults
import MeshWire
import Testing

@Suite("CoDel") struct CoDelTests {
    /// Sends 1,250 bytes at an interval for ten seconds over 10 Mbit/s, and returns each datagram's fate.
    private func offer(
        every interval: Duration,
        _ conditions: String,
        isECNCapable: Bool = false
    ) throws -> [(time: Duration, delivery: Delivery?)] {
        let parsed = try LinkConditions(parsing: "rate 10Mbit/s queue 10s " + conditions)
        #expect(try LinkConditions(parsing: parsed.description) == parsed)
        var link = LinkFaults(parsed, seed: 1, from: "a", to: "b")
        return (0..<Int(.seconds(10) / interval)).map {
            let time = interval * $0
            return (
                time,
                link.submit(byteCount: 1222, isECNCapable: isECNCapable, now: .zero + time).first
            )
        }
    }

    @Test("a link that keeps up loses nothing")
    func idle() throws {
        #expect(try offer(every: .milliseconds(1), "aqm codel").allSatisfy { $0.delivery != nil })
    }

    @Test("a standing queue is drained, where tail drop lets it grow")
    func overload() throws {
        let worst = try ["aqm taildrop", "aqm codel"].map {
            // With a key path here, Swift's runtime copies overlapping memory, which stops the sanitizer.
            try offer(every: .microseconds(980), $0).suffix(5000).compactMap { $0.delivery?.delay }
                .max() ?? .zero
        }
        #expect(worst[0] > .milliseconds(200) && worst[1] < .milliseconds(20), "\(worst)")
    }

    @Test("signals begin after an interval, and follow each other by its share of a square root")
    func controlLaw() throws {
        let times = try offer(every: .microseconds(500), "aqm codel ecn", isECNCapable: true)
            .compactMap { time, delivery in
                delivery?.isMarked == true
                    ? (time + (delivery?.delay ?? .zero)) / .milliseconds(1) : nil
            }
        try #require(times.count > 10)
        #expect((105...115).contains(times[0]))
        for count in 1...9 {
            #expect(abs(times[count] - times[count - 1] - 100 / Double(count).squareRoot()) <= 1)
        }
    }

    @Test("only a packet that allows it is marked instead of dropped", arguments: [false, true])
    func marks(isECNCapable: Bool) throws {
        let fates = try offer(
            every: .microseconds(980),
            "aqm codel ecn",
            isECNCapable: isECNCapable
        )
        #expect(fates.contains { $0.delivery == nil } != isECNCapable)
        #expect(fates.contains { $0.delivery?.isMarked == true } == isECNCapable)
    }
}
