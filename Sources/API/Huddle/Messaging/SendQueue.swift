import MeshMessaging
import MeshNet
import MeshTransport
import MeshWire
import Synchronization

/// Names a session within one stay of a node in a room, so that a handle cannot send into a later room.
struct SendKey: Hashable, Sendable {
    let session: SessionID
    let stay: UInt64
}

/// A send on its way from the application to the engine.
struct Submission: Sendable {
    typealias Completion = @MainActor (MessengerError?) -> Void

    /// The event that ends a task's wait.
    enum Stage {
        case accepted, continued, finished
    }

    /// A class, because a continuation would make every copy of a submission slow.
    final class WaitingTask: Sendable {
        let request: RequestID
        let stage: Stage
        let continuation: CheckedContinuation<MessengerError?, Never>

        init(
            _ request: RequestID,
            _ stage: Stage,
            _ continuation: CheckedContinuation<MessengerError?, Never>
        ) {
            (self.request, self.stage, self.continuation) = (request, stage, continuation)
        }
    }

    var message: OutboundMessage
    let stay: UInt64
    var task: WaitingTask?
    /// Either empty, or one handler for each payload.
    var completions: [Completion] = []
    /// Where failures go if nobody is waiting; the queue replaces `nil` with the session's.
    var failures: FailureSink?
    /// The allowance that a send without a task or handlers uses until it is accepted.
    var advance: Int = 0
    /// The space that a posted message takes in its channel's queue until it is accepted.
    var reservation: Int = 0

    var session: SendKey { SendKey(session: message.session, stay: stay) }

    /// Appends the payloads of a send that no task awaits, if both can be one request.
    fileprivate mutating func merge(_ other: OutboundMessage, hasCompletion: Bool) -> Bool {
        guard task == nil, reservation == 0, completions.isEmpty != hasCompletion,
            message.session == other.session,
            message.channel == other.channel, message.topic == other.topic,
            message.recipients == other.recipients, message.priority == other.priority,
            message.expires == other.expires, message.key == 0, other.key == 0,
            message.payloads.count < 2048, !message.mayBeRejected, !other.mayBeRejected
        else { return false }
        message.payloads.append(contentsOf: other.payloads)
        return true
    }
}

/// Submissions on their way to another thread.
///
/// It is sendable because they are, and because a ring has only one owner.
private struct Handover: ~Copyable, @unchecked Sendable {
    var submissions: Ring<Submission> = Ring()
}

/// Carries sends from any thread to the node's thread, in order, merging consecutive similar ones.
final class SendQueue: Sendable {
    private struct State: ~Copyable {
        var queued: Handover = Handover()
        /// The sessions with a local participant.
        var open: [SendKey] = []
        /// Where the failures of each of those go.
        var sinks: [FailureSink] = []
        /// What was posted in the sessions that a restarted node has opened, but not joined yet.
        var held: [SendKey: HeldPosts] = [:]
        var advance: Int = 0
        /// Whether a send has bypassed the queue since the node last emptied it.
        var wasBypassed: Bool = false
        var reservations: [PostedChannel: Int] = [:]

        /// Returns `nil` unless the session is open.
        func sink(of session: SendKey) -> FailureSink? {
            open.firstIndex(of: session).map { sinks[$0] }
        }
    }

    private struct HeldPosts {
        let failures: FailureSink
        var submissions: [Submission] = []
    }

    private struct PostedChannel: Hashable {
        let session: SendKey
        let channel: Channel
    }

    /// The most that one channel may have of posted messages that are not accepted.
    static let postLimit: Int = 1 << 20

    /// The cost of the messages whose senders may continue before the engine has accepted them.
    private static let allowance: Int = 2 << 20

    /// What a reliable message costs besides its bytes.
    private static let reliableCost: Int = 1024
    /// The most bytes that a sender encrypts and sends on its own thread.
    private static let expressLimit: Int = 4096

    private let state: Mutex<State> = Mutex(State())
    private let lastRequest: Atomic<RequestID> = Atomic(0)
    private let loop: EventLoop

    init(loop: EventLoop) { self.loop = loop }

    /// Returns a number that no other send or command of the node has.
    func takeRequest() -> RequestID { lastRequest.add(1, ordering: .relaxed).newValue }

    /// Queues a send that somebody is waiting for, or fails it if there is no local participant.
    func post(_ submission: Submission) {
        let isQueued: Bool = enqueue(bytes: submission.message.payloads.byteCount) { state in
            guard let sink = state.sink(of: submission.session) else { return false }
            let last: Int = state.queued.submissions.count - 1
            if last >= 0, submission.task == nil,
                state.queued.submissions[last].merge(submission.message, hasCompletion: true)
            {
                state.queued.submissions[last].completions += submission.completions
            } else {
                var submission: Submission = submission
                submission.failures = submission.failures ?? sink
                state.queued.submissions.append(submission)
            }
            return true
        }
        guard !isQueued else { return }
        var rejected: Submission = submission
        rejected.complete { _ in .sessionInvalidated }
    }

    /// Queues a send that nobody waits for; returns `false` if the sender must wait instead.
    func postInAdvance(_ message: OutboundMessage, in session: SendKey) -> Bool {
        let size: (Int, Int) = (message.payloads.byteCount, message.payloads.count)
        return !message.mayBeRejected
            && postInAdvance(size, on: message.channel.lane, in: session) { message }
    }

    /// The same for a message that is made only where it is stored, so that it is never copied.
    @inline(__always)
    func postInAdvance(
        _ size: (bytes: Int, messages: Int),
        on lane: Lane,
        in session: SendKey,
        _ message: () -> OutboundMessage
    ) -> Bool {
        // The fast lane drops what it cannot send at once: its allowance is 1,024 messages in 256 batches.
        let (perByte, perMessage, perBatch): (Int, Int, Int) =
            lane == .fast ? (12, 2048, 6144) : (1, Self.reliableCost, 0)
        let cost: Int = perByte * size.bytes + perMessage * size.messages
        return enqueue(bytes: size.bytes) { state in
            guard let index = state.open.firstIndex(of: session),
                state.advance + cost <= Self.allowance
            else {
                return false
            }
            let last: Int = state.queued.submissions.count - 1
            if last >= 0, state.queued.submissions[last].merge(message(), hasCompletion: false) {
                state.queued.submissions[last].advance += cost
            } else if state.advance + cost + perBatch <= Self.allowance {
                state.queued.submissions.append(
                    Submission(
                        message: message(),
                        stay: session.stay,
                        failures: state.sinks[index],
                        advance: cost + perBatch
                    )
                )
                state.advance += perBatch
            } else {
                return false
            }
            state.advance += cost
            return true
        }
    }

    /// Returns the allowance for a reliable send that the node's own thread may pass straight to the engine.
    ///
    /// Only the first send of a turn may, because the queue merges the following ones.
    func bypass(bytes: Int, in session: SendKey) -> (allowance: Int, failures: FailureSink)? {
        let cost: Int = bytes + Self.reliableCost
        return state.withLock { state in
            guard !state.wasBypassed, state.queued.submissions.isEmpty,
                state.advance + cost <= Self.allowance, let sink = state.sink(of: session)
            else { return nil }
            (state.advance, state.wasBypassed) = (state.advance + cost, true)
            return (cost, sink)
        }
    }

    /// Moves the queued sends to an empty ring, whose memory takes the next ones.
    func take(into taken: inout Ring<Submission>) {
        assert(taken.isEmpty)
        var spare: Handover? = Handover(submissions: exchange(&taken, with: Ring()))
        var full: Handover = state.withLock {
            $0.wasBypassed = false
            return exchange(&$0.queued, with: spare.take() ?? Handover())
        }
        swap(&taken, &full.submissions)
    }

    func refund(_ cost: Int) {
        if cost != 0 { state.withLock { $0.advance -= cost } }
    }

    /// Queues a send for a caller that cannot wait.
    ///
    /// Each channel has its own limit, so that a slow reader of one does not affect the others.
    func post(_ message: OutboundMessage, in session: SendKey) throws(PostError) {
        var submission: Submission = Submission(message: message, stay: session.stay)
        submission.reservation = message.payloads.byteCount + 256 * message.payloads.count
        let channel = PostedChannel(session: submission.session, channel: message.channel)
        var error: PostError?
        _ = enqueue(bytes: message.payloads.byteCount) { state in
            let used: Int = state.reservations[channel] ?? 0
            submission.failures = state.sink(of: session)
            let isOpen: Bool = submission.failures != nil
            guard isOpen || state.held[session] != nil else {
                error = .rejected(.sessionInvalidated)
                return false
            }
            // A fast message would be outdated by the time of the join.
            guard isOpen || message.channel.lane != .fast else { return false }
            guard used == 0 || used + submission.reservation <= Self.postLimit else {
                error = .queueFull
                return false
            }
            state.reservations[channel] = used + submission.reservation
            if isOpen {
                state.queued.submissions.append(submission)
            } else {
                state.held[session]?.submissions.append(submission)
            }
            return isOpen
        }
        if let error { throw error }
    }

    /// Frees the space that a posted message had reserved.
    func release(_ submission: Submission) {
        let channel = PostedChannel(
            session: submission.session,
            channel: submission.message.channel
        )
        state.withLock { state in
            let used: Int = (state.reservations[channel] ?? 0) - submission.reservation
            state.reservations[channel] = used > 0 ? used : nil
        }
    }

    func isOpen(_ session: SendKey) -> Bool { state.withLock { $0.open.contains(session) } }

    /// Keeps what is posted in a session until it opens.
    func hold(_ session: SendKey, failures: FailureSink) {
        state.withLock { state in
            if !state.open.contains(session), state.held[session] == nil {
                state.held[session] = HeldPosts(failures: failures)
            }
        }
    }

    func open(_ session: SendKey, failures: FailureSink) {
        let hasReleased: Bool = state.withLock { state in
            guard !state.open.contains(session) else { return false }
            state.open.append(session)
            state.sinks.append(failures)
            let held: [Submission] = state.held.removeValue(forKey: session)?.submissions ?? []
            for var submission in held {
                submission.failures = failures
                state.queued.submissions.append(submission)
            }
            return !held.isEmpty
        }
        if hasReleased { loop.wake() }
    }

    /// Rejects further sends in one session, or in all, and fails the posts that still wait for a join.
    func close(_ session: SessionID? = nil) {
        var dropped: [HeldPosts] = []
        state.withLock { state in
            for index in state.open.indices.reversed()
            where session == nil || state.open[index].session == session {
                state.open.remove(at: index)
                state.sinks.remove(at: index)
            }
            for (key, posts) in state.held where session == nil || key.session == session {
                dropped.append(posts)
                state.held[key] = nil
                state.reservations = state.reservations.filter { $0.key.session != key }
            }
        }
        for posts in dropped where !posts.submissions.isEmpty {
            let count: Int = posts.submissions.reduce(0) { $0 + $1.message.payloads.count }
            posts.failures.log.record(SendReport(refusal: .notActive), messages: count)
        }
    }

    /// Runs `append`, and has the node take the submission if it is the first.
    @inline(__always)
    private func enqueue(bytes: Int, _ append: (inout State) -> Bool) -> Bool {
        let (wasEmpty, isQueued): (Bool, Bool) = state.withLock {
            ($0.queued.submissions.isEmpty, append(&$0))
        }
        guard wasEmpty, isQueued else { return isQueued }
        if bytes <= Self.expressLimit { loop.expedite() } else { loop.wake() }
        return isQueued
    }
}

extension OutboundMessage {
    /// The fast lane's size limit depends on the path, so only the transport can check it.
    fileprivate var mayBeRejected: Bool {
        channel.lane == .fast && payloads.largest > Limits.datagramFloorBytes
    }
}
