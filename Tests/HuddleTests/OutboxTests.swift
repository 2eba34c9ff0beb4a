import MeshEngine
import MeshTransport
import MeshWire
import Testing

@testable import Huddle

@Suite("Messages that nobody waits for — 20-transport §7")
struct OutboxTests {
    private let session = SessionID(words: (1, 2))

    private func message(_ byte: UInt8, on channel: String = "x", bytes: Int = 1) -> OutboundMessage
    {
        OutboundMessage(
            session: session,
            channel: channel,
            payload: [UInt8](repeating: byte, count: bytes)
        )
    }

    @Test("closed it takes nothing; the first message that waits asks for the node")
    func opens() {
        let outbox = Outbox()
        #expect(outbox.post(message(1)) == (false, false))
        outbox.open(session)
        #expect(outbox.post(message(1)) == (true, true))
        #expect(outbox.post(message(2)) == (true, false))
        #expect(outbox.take().count == 1)
        #expect(outbox.post(message(3)) == (true, true))
        outbox.close()
        #expect(outbox.post(message(4)) == (false, false))
        // What was taken before is not lost.
        #expect(outbox.take().map(\.payloads) == [[[3]]])
    }

    @Test("what is alike becomes one request, in order; nothing else does")
    func runs() {
        let outbox = Outbox()
        outbox.open(session)
        var fast = message(6)
        fast.lane = .fast
        var keyed = fast
        keyed.key = 1
        var urgent = message(8)
        urgent.priority = .high
        for message in [
            message(1), message(2), message(3, on: "y"), message(4), message(5), fast, fast, keyed,
            keyed, urgent,
        ] {
            #expect(outbox.post(message).isPosted)
        }
        let taken = outbox.take().map(\.payloads)
        #expect(taken == [[[1], [2]], [[3]], [[4], [5]], [[6], [6]], [[6]], [[6]], [[8]]])
        #expect(outbox.take().isEmpty)
    }

    @Test("it is full at 2 MiB, with 1 KiB for each message, until the lanes have taken some")
    func bounds() {
        let outbox = Outbox()
        outbox.open(session)
        for _ in 0..<8 { #expect(outbox.post(message(1, bytes: 255 << 10)).isPosted) }
        #expect(!outbox.post(message(1, bytes: 0)).isPosted)
        // Taken is not accepted.
        #expect(outbox.take().map(\.payloads.count) == [8])
        #expect(!outbox.post(message(1)).isPosted)
        outbox.accepted(cost: 2048)
        #expect(outbox.post(message(1, bytes: 0)).isPosted)
        #expect(!outbox.post(message(1)).isPosted)
        #expect(outbox.post(message(1, bytes: 0)).isPosted)
    }

    @Test(
        "of messages that are dropped if they wait, no more go in advance than lane and reader hold",
        arguments: [(1, 0, 256), (0, 0, 1021), (0, 600, 226)]
    )
    func fast(key: UInt64, bytes: Int, count: Int) {
        let outbox = Outbox()
        outbox.open(session)
        var message = message(1, bytes: bytes)
        (message.lane, message.key) = (.fast, key)
        // What is accepted gives back all that it took.
        for _ in 0..<2 {
            #expect((0..<2000).count { _ in outbox.post(message).isPosted } == count)
            for taken in outbox.take() { outbox.accepted(cost: taken.postingCost) }
        }
    }
}
