import Huddle
import MeshNet
import MeshWire

/// The messages of this node's own clients that wait for one subscription.
///
/// A reliable publication is accepted only while the inbox has space, so a slow reader holds its publishers back.
actor LocalInbox: LoopActor {
    /// How far a publication has come.
    enum Progress: Sendable {
        case accepted
        /// The reader has confirmed so many of its messages, and will confirm no more.
        case finished(count: Int)
    }

    private struct Parcel {
        let delivery: ObjectIdentifier
        let messages: [Message]
        let isAwaited: Bool
        let report: @Sendable (Progress) -> Void

        var cost: Int { messages.reduce(0) { $0 + $1.payload.count + 64 } }
    }

    private static let byteLimit: Int = 1 << 20

    nonisolated let loop: EventLoop
    /// Each publication waits for space, then for the reader, and then for its confirmation.
    private var (blocked, queued, taken): (Queue<Parcel>, Queue<Parcel>, Queue<Parcel>) = (
        Queue(), Queue(), Queue()
    )
    /// The confirmed messages of the first parcel that was taken.
    private var confirmedCount: Int = 0
    private let arrivals: Broadcast<Void> = Broadcast(capacity: 1)

    init(on loop: EventLoop) { self.loop = loop }

    /// Whether the reader has taken everything.
    var isEmpty: Bool { blocked.isEmpty && queued.isEmpty }

    /// Has an element whenever ``take()`` may have something new, and ends with the inbox.
    nonisolated func changes() -> MailboxSequence<Void> { arrivals.subscribe(startingWith: [()]) }

    /// Adds a publication; on the fast lane, it displaces the oldest instead of waiting.
    func add(
        _ messages: [Message],
        of delivery: ObjectIdentifier,
        isAwaited: Bool,
        report: @escaping @Sendable (Progress) -> Void
    ) {
        while messages.first?.mode == .unreliable, queued.byteCount >= Self.byteLimit {
            queued.popFirst()?.report(.finished(count: 0))
        }
        blocked.append(
            Parcel(delivery: delivery, messages: messages, isAwaited: isAwaited, report: report)
        )
        admit()
    }

    /// Drops a publication that has not been accepted.
    func withdraw(_ delivery: ObjectIdentifier) {
        for parcel in blocked.removeAll(where: { $0.delivery == delivery }) {
            parcel.report(.finished(count: 0))
        }
    }

    /// Returns the messages of the next publication, unless the reader has too many unconfirmed ones.
    func take() -> (messages: [Message], areAwaited: Bool)? {
        guard taken.byteCount < Self.byteLimit, let parcel = queued.popFirst() else { return nil }
        taken.append(parcel, byteCount: parcel.cost)
        admit()
        return (parcel.messages, parcel.isAwaited)
    }

    /// Counts the oldest `count` messages that were taken as processed.
    func confirm(_ count: Int) {
        confirmedCount += count
        while let size = taken.first?.messages.count, size <= confirmedCount {
            confirmedCount -= size
            taken.popFirst()?.report(.finished(count: size))
        }
        arrivals.send(())
    }

    /// Gives ``changes()`` an element.
    func wake() { arrivals.send(()) }

    /// Gives up what the reader has not confirmed.
    func close() {
        arrivals.finish()
        while let parcel = taken.popFirst() ?? queued.popFirst() ?? blocked.popFirst() {
            parcel.report(.finished(count: exchange(&confirmedCount, with: 0)))
        }
    }

    private func admit() {
        while queued.byteCount < Self.byteLimit, let parcel = blocked.popFirst() {
            queued.append(parcel, byteCount: parcel.cost)
            parcel.report(.accepted)
            arrivals.send(())
        }
    }
}
