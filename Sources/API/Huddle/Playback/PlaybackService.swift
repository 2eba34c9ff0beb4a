import MeshEngine
import MeshPlayback
import MeshSession
import MeshTimeline
import MeshWire

/// Writes playback operations to one session's log, and shows its players what the log says.
final class PlaybackService {
    private let session: SessionContext
    private var views: Broadcast<PlaybackView> = Broadcast(capacity: 1)

    init(_ session: SessionContext) { self.session = session }

    private var view: PlaybackView? {
        guard let state = session.state, let own = state.participant(of: session.port.process)
        else { return nil }
        return PlaybackView(
            state: state.playback,
            position: session.port.applied ?? .zero,
            participant: own.id,
            present: state.participants.filter(\.isPresent).map(\.id),
            isLead: state.steward == own.id
        )
    }

    func subscribe() -> MailboxSequence<PlaybackView> {
        views.subscribe(startingWith: view.map { [$0] } ?? [])
    }

    /// Writes an operation; without an `instant` it holds now, and without a `position` it follows the newest entry.
    func submit(
        _ intent: PlaybackOperation.Intent,
        basedOn position: Position?,
        at instant: SessionInstant?,
        clock: ClockService
    ) async throws(HuddleError) {
        try session.room.require()
        var instant: SessionInstant? = instant
        if instant == nil {
            // Until something plays there is no clock, and no operation that needs one.
            let map: ClockMap? = intent.isTimeless ? clock.shared.map : try await clock.wait()
            instant = map?.session(at: session.port.now)
        }
        let operation: PlaybackOperation = PlaybackOperation(
            at: instant ?? SessionInstant(nanoseconds: 0),
            basedOn: position ?? session.port.applied ?? .zero,
            intent
        )
        try await session.submit(.playback(operation))
    }

    func publish() { if !views.subscribers.isEmpty, let view { views.send(view) } }

    func endParticipation() { session.renew(&views) }
}

extension PlaybackOperation.Intent {
    /// Whether it may be submitted before anybody knows the time.
    fileprivate var isTimeless: Bool {
        switch self {
        case .item, .ready, .rules, .enqueue, .dequeue: true
        default: false
        }
    }
}
