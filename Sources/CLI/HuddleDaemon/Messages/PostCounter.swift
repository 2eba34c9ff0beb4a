import MeshNet
import MeshWire

/// Tells a client which of its posts have an outcome, in one event for many.
actor PostCounter: LoopActor {
    /// A post, whose `id` is the number of messages that its connection has posted before.
    private struct Post {
        let id: Int
        /// When its outcome is to be reported at the latest, if that is known by then.
        let deadline: Instant
    }

    private static let delay: Duration = .milliseconds(5)

    nonisolated let loop: EventLoop
    private let link: any ClientLink
    /// In ascending order.
    private var pending: [Post] = []
    /// The number of answered posts that are still queued for a silent member.
    private var queued: Int = 0
    private var messageCount: Int = 0
    private var timer: LoopTimer?
    private var deadline: Instant = .distantFuture

    init(link: any ClientLink, on loop: EventLoop) {
        self.link = link
        self.loop = loop
    }

    func begin(_ id: Int, messages: Int, isAwaited: Bool) {
        assert(id >= messageCount)
        timer = timer ?? loop.makeTimer { [weak self] in self?.assumeIsolated { $0.report() } }
        pending.append(Post(id: id, deadline: loop.turnInstant + (isAwaited ? .zero : Self.delay)))
        messageCount = id + messages
    }

    /// Notes that a post waits for nobody, except perhaps for silent members.
    func answer(_ id: Int) {
        guard let index = pending.firstIndex(where: { $0.id == id }) else { return }
        queued += 1
        report(by: pending.remove(at: index).deadline)
    }

    /// Notes that every recipient of an answered post has its final outcome.
    func settle() {
        queued -= 1
        assert(queued >= 0)
        report(by: loop.turnInstant + Self.delay)
    }

    func close() {
        if let timer = timer.take() { loop.remove(timer) }
    }

    private func report(by time: Instant) {
        guard let timer, time < deadline else { return }
        deadline = time
        loop.arm(timer, at: time)
    }

    private func report() {
        deadline = .distantFuture
        link.send(.posted(count: messageCount, pending: pending.map(\.id), queued: queued))
    }
}
