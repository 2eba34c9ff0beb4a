import MeshCrypto
package import MeshPlayback
package import MeshTimeline
package import MeshWire

/// A session's playback, for players and coordinators: what the room's log says of it, and the way into the log.
///
/// Frames and sound travel nowhere: each participant plays a copy of its own, and all agree on what is shown when
/// (`50-journal-and-playback.md` B).
package struct PlaybackPort: Sendable {
    let session: SessionHandle

    /// How playback stands, then how it stands after each change.
    ///
    /// Who reads slowly gets the newest only. Begins once this node is a participant and ends with its part in the
    /// session.
    package func views() async -> MailboxSequence<PlaybackView> {
        await session.read { $0.playback.subscribe() }
    }

    /// The session's clock beside this node's own, from any thread; `nil` until enough is known of it.
    ///
    /// That takes a fifth of a second from the moment that something is on.
    package var clock: ClockMap? { session.stay.clock.map }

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
        try await session.stay.run { stay throws(HuddleError) in
            try await stay.hubs[session.id].playback.submit(
                intent,
                basedOn: position,
                at: instant,
                clock: stay.clock
            )
        }
    }

    /// Returns the fingerprint of a part of somebody's copy, or `nil` outside a room.
    ///
    /// It is keyed by the room's identifier, so only members who have the film can tell which one it is.
    package func fingerprint(of sample: [UInt8]) async -> Digest? {
        guard let room = await session.stay.read(\.roomID) else { return nil }
        return Digest(Hash.derive(.item, key: room.bytes.raw, sample.raw).bytes.copied)
    }
}

extension Session {
    /// What is played in the session.
    package var playback: PlaybackPort { PlaybackPort(session: handle) }
}
