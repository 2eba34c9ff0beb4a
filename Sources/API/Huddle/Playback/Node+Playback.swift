import MeshConsensus
import MeshEngine
import MeshNet
import MeshPlayback
import MeshSession
import MeshTimeline
import MeshWire
import Synchronization

extension Node {
    func playbackViews(of session: SessionID) -> MailboxSequence<PlaybackView> {
        hub(session).readPlayback(playbackView(of: session))
    }

    func play(
        _ intent: PlaybackOperation.Intent,
        basedOn position: Position?,
        at instant: SessionInstant?,
        in session: SessionID
    ) async throws(HuddleError) {
        guard !isStopped else { throw .stopped }
        var instant = instant
        // Until something is on there is no clock, and nothing that needs one.
        if instant == nil {
            instant =
                intent.isTimeless
                ? sharedClock.withLock { $0 }?.session(at: loop.now) : try await sessionInstant()
        }
        let operation = PlaybackOperation(
            at: instant ?? SessionInstant(nanoseconds: 0),
            basedOn: position ?? engine.inspectConsensus { $0.applied } ?? .zero,
            intent
        )
        _ = try await submit(.playback(operation), session: session)
    }

    /// The session's clock, as soon as it is known.
    private func sessionInstant() async throws(HuddleError) -> SessionInstant {
        for _ in 0..<100 {
            if let clock = sharedClock.withLock({ $0 }) { return clock.session(at: loop.now) }
            await loop.sleep(for: .milliseconds(50))
        }
        throw HuddleError(
            .timedOut,
            "cannot synchronize the session clock: the room's leader is not responding",
            hint: "run 'huddle status' to see which members are reachable"
        )
    }

    /// Tells the readers of sessions how their playback stands now.
    func followPlayback() {
        // order: each has readers of its own
        for (session, hub) in hubs where hub.hasPlaybackReaders {
            if let view = playbackView(of: session) { hub.deliver(view) }
        }
    }

    private func playbackView(of session: SessionID) -> PlaybackView? {
        guard let found = engine.room?.session(session),
            let own = found.participant(of: engine.process)
        else { return nil }
        return PlaybackView(
            state: found.playback,
            position: engine.inspectConsensus { $0.applied } ?? .zero,
            participant: own.id,
            present: found.participants.filter(\.isPresent).map(\.id),
            isLead: found.steward == own.id
        )
    }
}

extension PlaybackOperation.Intent {
    /// Whether it may be said before anybody knows the time.
    fileprivate var isTimeless: Bool {
        switch self {
        case .item, .ready, .rules, .enqueue, .dequeue: true
        default: false
        }
    }
}
