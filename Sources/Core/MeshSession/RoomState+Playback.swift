import MeshTimeline
import MeshWire

extension RoomState {
    /// Applies what somebody wants of a session's playback (`50-journal-and-playback.md` B3, B4, B9).
    mutating func play(
        _ operation: PlaybackOperation,
        by origin: ProcessID,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) {
        let session = sessions[index]
        var playback = session.playback
        switch operation.intent {
        case .go(let revision):
            guard origin.tag == leader else { throw .notLeader }
            try playback.start(revision, at: operation.at)
        case .release(let revision):
            guard origin.tag == leader else { throw .notLeader }
            try playback.release(revision, at: operation.at)
        default:
            guard let caller = session.participant(of: origin) else { throw .notJoined }
            if session.playback.isReserved(operation.intent), session.steward != caller.id {
                throw .notLead(holder: session.steward)
            }
            let present = session.participants.filter(\.isPresent).map(\.id)
            try playback.apply(operation, by: caller.id, among: present, at: position)
        }
        guard playback != session.playback else { return }
        try requireRoom(forBytes: playback.byteCount - session.playback.byteCount)
        sessions[index].playback = playback
        events.append(.playbackChanged(session.id))
    }
}

extension RoomSession {
    /// Takes the seats away of who is no participant any more.
    mutating func clearSeats() {
        let isTaken = { (seat: PlaybackSeat) in self.participant(seat.participant) != nil }
        playback.seats = playback.seats.filter(isTaken)
    }
}

extension PlaybackOperation {
    /// Throws unless every field is inside its limit and has a meaning.
    func validate() throws(CommandRefusal) {
        switch intent {
        case .item(_, let card, _, let startAt, _):
            try card.validate()
            guard Timeline.itemTimes.contains(startAt) else { throw .invalid }
        case .play(let rate, let firstFrame, _):
            guard rate.map(Timeline.rates.contains) ?? true,
                Timeline.firstFrames.contains(firstFrame)
            else { throw .invalid }
        case .pause(let itemTime, _):
            guard Timeline.itemTimes.contains(itemTime) else { throw .invalid }
        case .seek(let itemTime, let firstFrame, _):
            guard Timeline.itemTimes.contains(itemTime),
                Timeline.firstFrames.contains(firstFrame)
            else { throw .invalid }
        case .rate(let rate):
            guard Timeline.rates.contains(rate) else { throw .invalid }
        case .suspend(let suspension):
            guard !suspension.reason.name.isEmpty else { throw .invalid }
        case .resume(_, let proposal):
            guard proposal.map(Timeline.itemTimes.contains) ?? true else { throw .invalid }
        case .rules(let rules):
            guard rules.waits.count <= PlaybackRules.waitLimit,
                rules.waits.allSatisfy({ $0.milliseconds <= PlaybackRules.Wait.longest })
            else { throw .invalid }
        case .enqueue(let entries, _):
            guard !entries.isEmpty else { throw .invalid }
            for entry in entries { try entry.card.validate() }
        case .ready, .go, .release, .dequeue, .ended: break
        }
    }
}

extension ItemCard {
    fileprivate func validate() throws(CommandRefusal) {
        try RoomCommand.require(title.utf8.count, atMost: Self.titleBytes)
        guard duration >= 0 else { throw .invalid }
    }
}

extension PlaybackState {
    /// The bytes that it costs in the room's state.
    var byteCount: Int {
        let items = timelines.reduce(0) { $0 + $1.item.bytes.count + 100 }
        let places = seats.reduce(0) { $0 + $1.item.bytes.count + $1.card.title.utf8.count + 240 }
        return playlist.reduce(items + places) {
            $0 + $1.item.bytes.count + $1.card.title.utf8.count + 60
        }
    }

    /// Whether only whoever answers for the session may do it.
    fileprivate func isReserved(_ intent: PlaybackOperation.Intent) -> Bool {
        switch intent {
        case .rules: true
        case .play, .pause: rules.leadOnly.contains(.playPause)
        case .seek: rules.leadOnly.contains(.seek)
        case .resume(_, let proposal): proposal != nil && rules.leadOnly.contains(.seek)
        case .rate: rules.leadOnly.contains(.rate)
        case .item(let item, _, _, _, let isForAll):
            // Whoever comes to what is on changes nothing for the others.
            (isForAll || current == nil) && item != current && rules.leadOnly.contains(.item)
        case .enqueue, .dequeue: rules.leadOnly.contains(.playlist)
        case .ready, .suspend, .go, .release, .ended: false
        }
    }
}
