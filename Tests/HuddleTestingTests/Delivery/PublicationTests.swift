import Huddle
import HuddleTesting
import MeshWire
import Synchronization
import Testing

@MainActor
@Suite("Messages that need a reader")
struct PublicationTests {
    private final class Ledger: Sendable {
        let read = Mutex<[[UInt8]]>([])
        let confirmed = Mutex<[Int: Int]>([:])
    }

    @Test(
        "a receipt comes at once if it is awaited, and otherwise with those of the next 5 ms",
        arguments: [true, false]
    )
    func delayedReceipts(isAwaited: Bool) async throws {
        let simulation = Simulation(seed: 1)
        let sender = try await simulation.participant("a")
        let recipient = try await simulation.participant("b")
        let feeds = try await recipient.run {
            try await #require(await recipient.node.room).shared
                .feeds(for: ChannelSelector("c", mode: .reliable)).feeds
        }
        let ledger = Ledger()
        func publish(_ request: Int) async throws {
            try await sender.run {
                let session = try #require(await sender.node.room).shared
                var publication = Publication([[1]], on: "c")
                publication.isAwaited = isAwaited
                _ = await publication.send(in: session, on: sender.node) { event in
                    guard case .finished(let receipts) = event else { return }
                    ledger.confirmed.withLock { $0[request] = receipts[0].count }
                }
            }
        }
        // The first message of a stream is always acknowledged at once.
        try await publish(0)
        await simulation.advance(by: .seconds(1))
        try await publish(1)
        await simulation.advance(by: .milliseconds(3))
        #expect(ledger.confirmed.withLock { $0[1] } == (isAwaited ? 1 : nil))
        await simulation.advance(by: .milliseconds(5))
        #expect(ledger.confirmed.withLock { $0 } == [0: 1, 1: 1])
        feeds.close()
    }

    @Test(
        "receipts count exactly what readers confirmed, while they come and go on a lossy link",
        arguments: 1...8 as ClosedRange<UInt64>
    )
    func receipts(seed: UInt64) async throws {
        let simulation = Simulation(seed: seed)
        let (sender, recipient) = try await (
            simulation.participant("a"), simulation.participant("b")
        )
        try simulation.network.set(LinkConditions(parsing: "delay 5ms jitter 3ms loss 10%"))
        let (ledger, clock, requests, size) = (Ledger(), simulation.clock, 200, 7)
        try await recipient.run {
            let session = try #require(await recipient.node.room).shared
            Task {
                var random = SeededGenerator(seed: seed)
                while true {
                    let feeds = await session.feeds(for: ChannelSelector("c", mode: .reliable))
                        .feeds
                    let feed = try #require(await feeds.feeds.first { @Sendable _ in true })
                    try await clock.sleep(for: .milliseconds(random.next() % 80))
                    let taken = feed.take(bytes: 1 << 20).messages
                    let count = Int(random.next() % UInt64(taken.count + 1))
                    feed.confirm(count)
                    ledger.read.withLock { $0 += taken.prefix(count).map(\.payload) }
                    feeds.close()
                    try await clock.sleep(for: .milliseconds(random.next() % 20))
                }
            }
        }
        try await sender.run {
            let session = try #require(await sender.node.room).shared
            for request in 0..<requests {
                var publication = Publication(
                    (0..<size).map { [UInt8(request), UInt8($0)] },
                    on: "c"
                )
                publication.waitsUntilRead = true
                _ = await publication.send(in: session, on: sender.node) { event in
                    guard case .finished(let receipts) = event else { return }
                    ledger.confirmed.withLock { $0[request] = receipts[0].count }
                }
                try await clock.sleep(for: .milliseconds(10))
            }
        }
        await simulation.advance(by: .seconds(5))
        let confirmed = ledger.confirmed.withLock { $0 }
        let expected = (0..<requests).flatMap { request in
            (0..<confirmed[request, default: 0]).map { [UInt8(request), UInt8($0)] }
        }
        #expect(confirmed.count == requests)
        #expect(ledger.read.withLock { $0 } == expected)
        #expect(
            confirmed.values.contains(0) && confirmed.values.contains(size)
                && Set(confirmed.values).count > 2
        )
    }
}
