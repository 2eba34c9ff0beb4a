import MeshMessaging
import MeshNet
import MeshTransport
import MeshWire
import Testing

@testable import Huddle

extension SendQueue {
    fileprivate func postInAdvance(_ message: OutboundMessage) -> Bool {
        postInAdvance(message, in: SendKey(session: message.session, stay: 0))
    }
}

@Suite("Sends that nobody waits for")
struct OutboxTests {
    private let session = SessionID(words: (1, 2))
    private let queue: SendQueue

    init() throws {
        queue = SendQueue(loop: try EventLoop())
        queue.open(SendKey(session: session, stay: 0), failures: FailureSink(FailureLog()))
    }

    private func message(_ byte: UInt8, on channel: String = "x", bytes: Int = 1) -> OutboundMessage
    {
        OutboundMessage(
            session: session,
            channel: Channel(channel),
            payloads: [[UInt8](repeating: byte, count: bytes)]
        )
    }

    @Test("a closed queue takes nothing, and keeps what it has")
    func closes() {
        #expect(queue.postInAdvance(message(3)))
        queue.close(session)
        #expect(!queue.postInAdvance(message(4)))
        #expect(queue.take().map(\.message.payloads.array) == [[[3]]])
    }

    @Test("what is alike becomes one request, in order; nothing else does")
    func runs() {
        var fast = message(6)
        fast.channel.lane = .fast
        var keyed = fast
        keyed.key = 1
        var urgent = message(8)
        urgent.priority = .high
        for message in [
            message(1), message(2), message(3, on: "y"), message(4), message(5), fast, fast, keyed,
            keyed, urgent,
        ] {
            #expect(queue.postInAdvance(message))
        }
        let taken = queue.take().map(\.message.payloads.array)
        #expect(taken == [[[1], [2]], [[3]], [[4], [5]], [[6], [6]], [[6]], [[6]], [[8]]])
        #expect(queue.take().isEmpty)
    }

    @Test("it is full at 2 MiB, with 1 KiB for each message, until the lanes have taken some")
    func bounds() {
        for _ in 0..<8 { #expect(queue.postInAdvance(message(1, bytes: 255 << 10))) }
        #expect(!queue.postInAdvance(message(1, bytes: 0)))
        // Taken is not accepted.
        #expect(queue.take().map(\.message.payloads.count) == [8])
        #expect(!queue.postInAdvance(message(1)))
        queue.refund(2048)
        #expect(queue.postInAdvance(message(1, bytes: 0)))
        #expect(!queue.postInAdvance(message(1)))
        #expect(queue.postInAdvance(message(1, bytes: 0)))
    }

    @Test(
        "of messages that are dropped if they wait, no more go in advance than lane and reader hold",
        arguments: [(1, 0, 256), (0, 0, 1021), (0, 600, 226)]
    )
    func fast(key: UInt64, bytes: Int, count: Int) {
        var message = message(1, bytes: bytes)
        (message.channel.lane, message.key) = (.fast, key)
        // What is accepted gives back all that it took.
        for _ in 0..<2 {
            #expect((0..<2000).count { _ in queue.postInAdvance(message) } == count)
            for taken in queue.take() { queue.refund(taken.advance) }
        }
    }
}

extension SendQueue {
    fileprivate func take() -> [Submission] {
        var taken = Ring<Submission>()
        take(into: &taken)
        return taken.elements
    }
}
