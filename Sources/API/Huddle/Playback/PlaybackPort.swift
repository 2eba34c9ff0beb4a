import MeshSession
import MeshNet
import MeshEngine
import MeshConsensus
package import MeshPlayback
package import MeshTimeline
package import MeshWire

/// A session's playback, for players and coordinators: what the room's log says of it, and the way into the log.
///
/// Frames and sound travel nowhere: each participant plays a copy of its own, and all agree on what is shown when
/// (`50-journal-and-playback.md` B).
package struct PlaybackPort: Sendable {
    let session: SessionKey
    let node: Node

    /// How playback stands, then how it stands after each change.
    ///
    /// Who reads slowly gets the newest only. Begins once this node is a participant and ends with its part in the
    /// session.
    package func views() async -> MailboxSequence<PlaybackView> {
        await node.withHub(of: session) { hub, node in
            hub.participation.playback.subscribe(startingWith: view(on: node).map { [$0] } ?? [])
        }
    }

    /// The session's clock beside this node's own, from any thread; `nil` until enough is known of it.
    ///
    /// That takes a fifth of a second from the moment that something is on.
    package var clock: ClockMap? { node.clockMap(in: session.membership) }

    /// Writes what somebody wants into the log; returns once it holds.
    ///
    /// - Parameters:
    ///   - intent: What is wanted.
    ///   - position: The newest entry of the log that whoever wants it had seen; `nil` for the newest of all.
    ///   - instant: When it was meant, or shall hold; `nil` for now.
    /// - Throws: `notJoined`; `refused` if it came too late, or is left to the lead; `tooLarge`; `suspended`;
    ///   `timedOut` and `cancelled`, after which it may still happen.
    package func submit(
        _ intent: PlaybackOperation.Intent,
        basedOn position: Position? = nil,
        at instant: SessionInstant? = nil
    ) async throws(HuddleError) {
        try await play(intent, basedOn: position, at: instant, on: node)
    }

    private func play(
        _ intent: PlaybackOperation.Intent,
        basedOn position: Position?,
        at instant: SessionInstant?,
        on node: isolated Node
    ) async throws(HuddleError) {
        try node.require(session.membership)
        var instant = instant
        // Until something is on there is no clock, and nothing that needs one.
        if instant == nil {
            instant =
                intent.isTimeless
                ? clock?.session(at: node.loop.now)
                : try await node.waitForClock(in: session.membership).session(at: node.loop.now)
        }
        let operation = PlaybackOperation(
            at: instant ?? SessionInstant(nanoseconds: 0),
            basedOn: position ?? node.driver.engine.inspectConsensus { $0.applied } ?? .zero,
            intent
        )
        _ = try await node.submit(.playback(operation), session: session)
    }

    func view(on node: isolated Node) -> PlaybackView? {
        guard let found = node.state(of: session),
            let own = found.participant(of: node.driver.engine.process)
        else { return nil }
        return PlaybackView(
            state: found.playback,
            position: node.driver.engine.inspectConsensus { $0.applied } ?? .zero,
            participant: own.id,
            present: found.participants.filter(\.isPresent).map(\.id),
            isLead: found.steward == own.id
        )
    }
}

extension Session {
    /// What is played in the session.
    package var playback: PlaybackPort { PlaybackPort(session: key, node: node) }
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
