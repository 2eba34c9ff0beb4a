import MeshMessaging
import MeshNet
import MeshTransport
import MeshWire
import Synchronization

/// A send on its way from the application to the engine.
struct Submission: Sendable {
    typealias Completion = @MainActor (MessengerError?) -> Void

    /// The event that ends a task's wait.
    enum Stage {
        case accepted, continued, finished
    }

    var message: OutboundMessage
    var task:
        (
            request: RequestID, stage: Stage,
            continuation: CheckedContinuation<MessengerError?, Never>
        )?
    /// Either empty, or one handler for each payload.
    var completions: [Completion] = []
    /// Where failures go if nobody is waiting; `nil` selects the session's.
    var failures: FailureSink?
    /// The part of the queue's allowance that the submission uses until it is accepted.
    var advance: Int = 0

    /// Whether both can be one request.
    fileprivate func merges(with other: Submission) -> Bool {
        task == nil && other.task == nil && completions.isEmpty == other.completions.isEmpty
            && message.session == other.message.session && message.channel == other.message.channel
            && message.topic == other.message.topic
            && message.recipients == other.message.recipients
            && message.priority == other.message.priority
            && message.expires == other.message.expires
            && message.key == 0 && other.message.key == 0 && message.payloads.count < 2048
            && !message.mayBeRejected && !other.message.mayBeRejected
    }
}

/// Carries sends from any thread to the node's thread, in order, merging consecutive similar ones.
final class SendQueue: Sendable {
    private struct State {
        var submissions: [Submission] = []
        /// The sessions with a local participant.
        var open: [SessionID] = []
        var advance: Int = 0
    }

    /// The cost of the messages whose senders may continue before the engine has accepted them.
    private static let allowance: Int = 2 << 20

    private let state: Mutex<State> = Mutex(State())
    private let loop: EventLoop

    init(loop: EventLoop) { self.loop = loop }

    /// Queues a send that somebody is waiting for, or fails it if there is no local participant.
    func post(_ submission: Submission) {
        guard !append(submission, cost: 0) else { return }
        var rejected: Submission = submission
        rejected.complete { _ in .sessionInvalidated }
    }

    /// Queues a send that nobody waits for; returns `false` if the sender must wait instead.
    func postInAdvance(_ message: OutboundMessage) -> Bool {
        // The fast lane drops what it cannot send at once: its allowance is 1,024 messages in 256 batches.
        let (perByte, perMessage): (Int, Int) =
            message.channel.lane == .fast ? (12, 2048) : (1, 1024)
        let cost: Int = message.payloads.reduce(0) { $0 + perByte * $1.count + perMessage }
        return !message.mayBeRejected && append(Submission(message: message), cost: cost)
    }

    func take() -> [Submission] {
        state.withLock { state in
            defer { state.submissions = [] }
            return state.submissions
        }
    }

    func refund(_ cost: Int) { state.withLock { $0.advance -= cost } }

    /// Opens or closes a session; `nil` closes all.
    func setOpen(_ session: SessionID?, _ isOpen: Bool) {
        state.withLock { state in
            state.open.removeAll { session == nil || $0 == session }
            if isOpen, let session { state.open.append(session) }
        }
    }

    private func append(_ new: Submission, cost: Int) -> Bool {
        let wasEmpty: Bool? = state.withLock { state in
            let last: Int = state.submissions.count - 1
            let merges: Bool = last >= 0 && state.submissions[last].merges(with: new)
            let cost: Int =
                cost > 0 && !merges && new.message.channel.lane == .fast ? cost + 6144 : cost
            guard state.open.contains(new.message.session), state.advance + cost <= Self.allowance
            else { return nil }
            if merges {
                state.submissions[last].message.payloads += new.message.payloads
                if cost == 0 { state.submissions[last].completions += new.completions }
            } else {
                state.submissions.append(new)
            }
            state.submissions[merges ? last : last + 1].advance += cost
            state.advance += cost
            return last < 0
        }
        if wasEmpty == true { loop.wake() }
        return wasEmpty != nil
    }
}

extension OutboundMessage {
    /// The fast lane's size limit depends on the path, so only the transport can check it.
    fileprivate var mayBeRejected: Bool {
        channel.lane == .fast && payloads[0].count > Limits.datagramFloorBytes
    }
}
