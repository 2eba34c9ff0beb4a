import Huddle
import Synchronization

/// Writes local changes of an activity to the room in order, and filters out their stale echoes.
final class ActivityWriter: Sendable {
    private struct State {
        var pending: [[UInt8]] = []
        /// The task that is writing `pending`.
        var writer: Task<Void, Never>?
        var lastReceived: [UInt8]
        var receivedCount: Int = 0
        /// The room's value after the last write, until its event arrives.
        var awaited: [UInt8]?
    }

    /// On a slow link, older changes beyond this many are skipped.
    private static let pendingLimit: Int = 16

    private let session: Session
    private let state: Mutex<State>

    init(_ update: SessionUpdate) {
        session = update.session
        state = Mutex(State(lastReceived: update.activity.payload))
    }

    /// Queues a change; `publish` gets the room's resulting value if its event was filtered out.
    func write(_ payload: [UInt8], publish: @escaping @MainActor (SessionActivity) -> Void) {
        state.withLock { state in
            state.pending = state.pending.suffix(Self.pendingLimit - 1) + [payload]
            state.writer = state.writer ?? Task { await drain(publish) }
        }
    }

    /// Waits until the queued changes are written.
    func flush() async { await state.withLock { $0.writer }?.value }

    /// Returns whether a value from the room is at least as new as the local one.
    func receive(_ payload: [UInt8]) -> Bool {
        state.withLock { state in
            state.lastReceived = payload
            state.receivedCount += 1
            if state.awaited == payload { state.awaited = nil }
            return state.writer == nil && state.awaited == nil
        }
    }

    @MainActor
    private func drain(_ publish: @MainActor (SessionActivity) -> Void) async {
        while true {
            let count: Int = state.withLock { $0.receivedCount }
            guard var activity = await session.activity else { return }
            // An event that arrived meanwhile may be newer than this value.
            guard state.withLock({ $0.receivedCount == count || !$0.pending.isEmpty }) else {
                continue
            }
            let (next, isCurrent): ([UInt8]?, Bool) = state.withLock { state in
                guard state.pending.isEmpty else { return (state.pending.removeFirst(), false) }
                state.writer = nil
                state.awaited = state.lastReceived == activity.payload ? nil : activity.payload
                return (nil, state.awaited == nil)
            }
            if isCurrent { publish(activity) }
            guard let next else { return }
            activity.payload = next
            // A refused change is undone when the room's value is published.
            try? await session.replaceActivity(activity)
        }
    }
}
