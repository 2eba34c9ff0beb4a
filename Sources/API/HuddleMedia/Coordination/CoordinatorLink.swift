import MeshWire
package import Huddle
package import MeshPlayback
package import MeshTimeline
import Synchronization

/// Joins a coordinator to a session: what it wants goes into the room's log, what the log says comes back to it.
///
/// A lock guards the coordinator, so that a program may call from any thread and sees at once what it did. What
/// the player has to do comes out as ``steps``, in order.
package final class CoordinatorLink: Sendable {
    /// Something for the player.
    package enum Step: Sendable {
        /// Keep to this timeline; `nil` to go on alone.
        case follow(Timeline?)
        /// Do this alone, at once.
        case perform(PlaybackOperation.Intent)
        /// The room did not take something that the program wanted; it is undone.
        case refused(HuddleError)
    }

    /// What others see change.
    package enum Change: Hashable, Sendable {
        /// Who takes part, or what is known of somebody's player.
        case participants
        /// Why the player goes its own way.
        case suspensions
        /// What the player keeps to.
        case target
    }

    private struct State {
        var coordinator = Coordinator()
        var session: Session?
        /// Whether the program takes part in the session, though its log may be unread yet.
        var isJoined: (@Sendable () -> Bool)?
        /// Reads the session's log.
        var reader: Task<Void, Never>?
        /// What is on its way into the log.
        var outbox: Mailbox<PlaybackOperation.Intent>?
    }

    private let state = Mutex(State())
    private let mailbox = Mailbox<Step>(.newest(1024))
    /// What the player has to do, for one reader.
    package let steps: MailboxSequence<Step>
    private let changed = Mutex<(@Sendable (Change) -> Void)?>(nil)

    package init() {
        steps = mailbox.makeSequence()
    }

    deinit {
        close()
    }

    /// Ends all work; the player is left as it is.
    package func close() {
        mailbox.finish()
        state.withLock { state in
            state.reader?.cancel()
            state.outbox?.finish()
        }
    }

    /// Calls `hear` after changes from now on, on any thread.
    package func observe(_ hear: @escaping @Sendable (Change) -> Void) {
        changed.withLock { $0 = hear }
    }

    // MARK: The coordinator

    /// Lets the program or the player tell the coordinator something.
    @discardableResult
    package func tell<Answer>(
        _ change: (inout Coordinator) -> (Answer, [Coordinator.Action])
    ) -> Answer {
        let (answer, changes) = state.withLock { state in
            let (suspensions, target) = (state.coordinator.suspensions, state.coordinator.target)
            if state.isJoined?() ?? false { state.coordinator.connect() }
            let (answer, actions) = change(&state.coordinator)
            // Within the lock, so that two threads' actions come out as they went in.
            for action in actions {
                switch action {
                case .submit(let intent): state.outbox?.send(intent)
                case .perform(let intent): mailbox.send(.perform(intent))
                case .follow(let timeline): mailbox.send(.follow(timeline))
                }
            }
            var changes: [Change] = []
            if state.coordinator.suspensions != suspensions { changes.append(.suspensions) }
            if state.coordinator.target != target { changes.append(.target) }
            return (answer, changes)
        }
        if !changes.isEmpty, let hear = changed.withLock(\.self) { changes.forEach(hear) }
        return answer
    }

    /// Lets the program or the player tell the coordinator something that has no answer.
    package func tell(_ change: (inout Coordinator) -> [Coordinator.Action]) {
        tell { ((), change(&$0)) }
    }

    /// Writes what the player came to into the log: that it is ready, or at the end.
    package func report(_ intent: PlaybackOperation.Intent) {
        state.withLock(\.outbox)?.send(intent)
    }

    /// The coordinator as it is now.
    package var coordinator: Coordinator { state.withLock(\.coordinator) }

    /// The session's clock; `nil` until it is known.
    package var clock: ClockMap? { state.withLock(\.session)?.playback.clock }

    // MARK: The session

    /// Takes part in a session's playback, and no more in that of another.
    ///
    /// - Parameters:
    ///   - session: Which one.
    ///   - isJoined: Whether this program takes part in it by now: then what it wants is for all. Asked each time
    ///     that it wants something, and must not wait.
    ///   - prepare: Awaited before the log is read.
    ///   - standing: Answers what the player does by itself.
    package func connect(
        to session: Session,
        isJoined: @escaping @autoclosure @Sendable () -> Bool,
        prepare: @escaping @Sendable () async -> Void = {},
        standing: @escaping @Sendable () -> Coordinator.Standing
    ) {
        let outbox = Mailbox<PlaybackOperation.Intent>(.newest(1024))
        let intents = outbox.makeSequence()
        let old = state.withLock { state in
            defer { (state.session, state.reader, state.outbox) = (session, nil, outbox) }
            state.isJoined = nil
            return (state.reader, state.outbox)
        }
        old.0?.cancel()
        old.1?.finish()
        tell { $0.disconnect() }
        state.withLock { if $0.outbox === outbox { $0.isJoined = isJoined } }
        // Only now, since the first view may come at once.
        let reader = Task { [weak self] in
            await prepare()
            let writer = Task { await self?.write(intents, into: session) }
            for await view in await session.playback.views() {
                let standing = standing()
                guard let self, !Task.isCancelled else { break }
                self.hear(view, standing: standing)
            }
            writer.cancel()
            self?.leave(session)
        }
        state.withLock { state in
            if state.outbox === outbox { state.reader = reader } else { reader.cancel() }
        }
    }

    private func hear(_ view: PlaybackView, standing: Coordinator.Standing) {
        let before = coordinator.view
        tell { $0.update(view, standing: standing) }
        let isSame = before?.present == view.present && before?.state.seats == view.state.seats
        if !isSame { changed.withLock(\.self)?(.participants) }
    }

    /// One after the other, so that the log has them as they were wanted.
    private func write(
        _ intents: MailboxSequence<PlaybackOperation.Intent>,
        into session: Session
    ) async {
        for await intent in intents {
            do throws(HuddleError) {
                try await session.playback.submit(intent)
            } catch {
                // That the others are further already is no news for who is late.
                if intent.isReport { continue }
                tell { $0.refused(intent) }
                mailbox.send(.refused(error))
            }
        }
    }

    /// The session is over for this program, unless it has gone on to another.
    private func leave(_ session: Session) {
        let isCurrent = state.withLock { state in
            guard state.session === session else { return false }
            (state.session, state.reader, state.outbox) = (nil, nil, nil)
            state.isJoined = nil
            return true
        }
        guard isCurrent else { return }
        tell { $0.disconnect() }
        changed.withLock(\.self)?(.participants)
    }
}

extension PlaybackOperation.Intent {
    /// Whether a player says it, rather than a person.
    fileprivate var isReport: Bool {
        switch self {
        case .ready, .ended: true
        default: false
        }
    }
}
