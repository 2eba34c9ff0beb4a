import MeshWire
import Testing

@testable import MeshTransport

@Suite("Detecting a policer") struct PolicerDetectorTests {
    /// Sends 1,000-byte packets at the offered rate or the detector's limit, and learns their fate at once.
    private struct Sender {
        var detector = PolicerDetector()
        var isApplicationLimited = false
        var offeredRate = 1e6
        private(set) var lowestLimit = Double.infinity
        private var now = Instant.zero
        private var count = 0
        private var tokens = 0.0

        /// Sends through a policer that passes `rate` bytes a second, and returns the share lost.
        @discardableResult
        mutating func send(
            _ packets: Int,
            policedTo rate: Double = .infinity,
            dropping isDropped: (Int) -> Bool = { _ in false }
        ) -> Double {
            let path = PolicerDetector.Path(
                roundTrip: 10 * .millisecond,
                packetBytes: 1000,
                isStarting: false,
                hasQueue: false
            )
            var lost = 0
            for _ in 0..<packets {
                let gap = 1000 / min(detector.limit, offeredRate)
                (now, count) = (now.adding(Int64(gap * 1e9)), count + 1)
                tokens = min(tokens + gap * rate, 20_000)
                let position = detector.didSend(1000)
                if tokens < 1000 || isDropped(count) {
                    lost += 1
                    detector.didLose(
                        1000,
                        at: position,
                        sentAt: now,
                        isApplicationLimited: isApplicationLimited
                    )
                } else {
                    tokens -= 1000
                    if detector.needsReview {
                        detector.review(acknowledged: position, path: path, now: now)
                    }
                }
                lowestLimit = min(lowestLimit, detector.limit)
            }
            return Double(lost) / Double(packets)
        }
    }

    @Test("the limit settles near the policer's rate, and is lifted when the policer is gone")
    func policer() {
        var sender = Sender()
        sender.send(200, policedTo: 250_000)
        #expect(sender.send(5000, policedTo: 250_000) < 0.04)
        #expect(sender.lowestLimit > 220_000)
        #expect(sender.detector.limit < 330_000)
        sender.send(2000)
        #expect(sender.detector.limit == .infinity)
        #expect(!sender.detector.needsReview)
    }

    @Test(
        "a very low limit is gone soon after its cause, which may have been a series of outages",
        arguments: [12_000.0, 16_300, 20_000, 40_000]
    )
    func lowLimit(rate: Double) {
        for packets in stride(from: 200, to: 3000, by: 170) {
            var sender = Sender()
            sender.send(packets, policedTo: rate)
            var slowSeconds = 0.0
            for _ in 0..<2000 {
                sender.send(1)
                if sender.detector.limit < 100_000 { slowSeconds += 1000 / sender.detector.limit }
            }
            #expect(slowSeconds < 12, "after \(packets) packets")
        }
    }

    @Test("loss that remains at a lower rate is tested once, and then accepted")
    func linkLoss() {
        var sender = Sender()
        sender.send(400) { $0.isMultiple(of: 5) }
        #expect(sender.lowestLimit < 1e6)
        for _ in 0..<500 {
            sender.send(10) { $0.isMultiple(of: 5) }
            #expect(sender.detector.limit == .infinity)
        }
    }

    @Test("outages set no limit")
    func outages() {
        var sender = Sender()
        sender.send(20_000) { $0 % 500 < 100 }
        #expect(sender.lowestLimit == .infinity)
    }

    @Test("loss while the application has little to send sets no limit")
    func applicationLimited() {
        var sender = Sender()
        sender.isApplicationLimited = true
        sender.send(2000) { $0.isMultiple(of: 4) }
        #expect(sender.lowestLimit == .infinity)
    }

    @Test("a transfer is not limited to the rate of a lossy trickle before it")
    func transferAfterTrickle() {
        var sender = Sender()
        sender.isApplicationLimited = true
        sender.offeredRate = 20_000
        sender.send(500) { $0.isMultiple(of: 10) }
        sender.isApplicationLimited = false
        sender.offeredRate = 1e6
        sender.send(2000) { $0.isMultiple(of: 10) }
        #expect(sender.lowestLimit > 800_000)
    }

    @Test("an episode measures the delivered rate after the bucket has emptied")
    func deliveredRate() {
        func time(_ milliseconds: Int) -> Instant { .zero + .milliseconds(milliseconds) }
        // A random loss and a burst come first; then one packet in four passes, every 4 ms.
        var episode = LossEpisode(1000, at: 0, sentAt: time(0))
        for packet in 40..<120 where !packet.isMultiple(of: 4) {
            episode.add(1000, at: packet * 1000, sentAt: time(packet))
        }
        #expect(abs(episode.deliveredRate - 250_000) < 1)
        #expect((episode.runs, episode.lostBytes) == (21, 61_000))
        episode.remove(1000, at: 41_000)
        #expect(episode.loss == 0.5)
    }
}
