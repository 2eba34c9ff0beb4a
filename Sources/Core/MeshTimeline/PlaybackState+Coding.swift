package import MeshWire

// A session's playback in a snapshot: a flag, and unless nothing is on the fields in their order; tables behind
// their counts. `optional` is a flag and the value.
//
//   current optional item · currentSince 24 · currentEntry optional u64
//   timeline  item · revision 24 · phase · rate i32 · itemTime i64 · at i64 · firstFrame i64 · originator 16
//   phase     0 paused: snaps u8 | 1 preparing: due i64 | 2 running | 3 held: by 16 · text reason · due i64 | 4 ended
//   seat      participant 16 · item · since 24 · ready 24 · card · suspension …
//   playlist entry … · rules, as in an operation

extension ByteWriter {
    mutating func write(_ phase: Timeline.Phase) {
        switch phase {
        case .paused(let snaps):
            write(UInt8(0))
            write(flag: snaps)
        case .preparing(let due):
            write(UInt8(1))
            write(due.nanoseconds)
        case .running:
            write(UInt8(2))
        case .held(let participant, let reason, let due):
            write(UInt8(3))
            write(participant)
            writeString(reason.name)
            write(due.nanoseconds)
        case .ended:
            write(UInt8(4))
        }
    }

    mutating func write(_ timeline: Timeline) {
        write(timeline.item)
        write(timeline.revision)
        write(timeline.phase)
        write(timeline.rate)
        write(timeline.itemTime)
        write(timeline.at.nanoseconds)
        write(timeline.firstFrame)
        write(timeline.originator ?? .zero)
    }

    /// Appends all of a session's playback, for a snapshot.
    package mutating func write(_ state: PlaybackState) {
        write(flag: state != PlaybackState())
        guard state != PlaybackState() else { return }
        write(flag: state.current != nil)
        if let current = state.current { write(current) }
        write(state.currentSince)
        write(optional: state.currentEntry)
        writeCount(state.timelines.count)
        for timeline in state.timelines { write(timeline) }
        writeCount(state.seats.count)
        for seat in state.seats {
            write(seat.participant)
            write(seat.item)
            write(seat.since)
            write(seat.ready)
            write(seat.card)
            writeCount(seat.suspensions.count)
            for suspension in seat.suspensions { write(suspension) }
        }
        writeCount(state.playlist.count)
        for entry in state.playlist { write(entry) }
        write(state.rules)
    }
}

extension ByteReader {
    @_lifetime(self: copy self)
    mutating func readPhase() throws(WireError) -> Timeline.Phase {
        let start = offset
        switch try read(UInt8.self) {
        case 0: return .paused(snaps: try readFlag())
        case 1: return .preparing(due: SessionInstant(nanoseconds: try read()))
        case 2: return .running
        case 3:
            return .held(
                by: try read(),
                reason: try readReason(),
                due: SessionInstant(nanoseconds: try read())
            )
        case 4: return .ended
        default: throw .invalid(at: start)
        }
    }

    @_lifetime(self: copy self)
    mutating func readTimeline() throws(WireError) -> Timeline {
        let start = offset
        let timeline = Timeline(
            item: try readItem(),
            revision: try readPosition(),
            phase: try readPhase(),
            rate: try read(),
            itemTime: try read(),
            at: SessionInstant(nanoseconds: try read()),
            firstFrame: try read(),
            originator: try readOriginator()
        )
        guard Timeline.rates.contains(timeline.rate),
            Timeline.itemTimes.contains(timeline.itemTime),
            Timeline.firstFrames.contains(timeline.firstFrame)
        else { throw .invalid(at: start) }
        return timeline
    }

    @_lifetime(self: copy self)
    private mutating func readOriginator() throws(WireError) -> ParticipantID? {
        let originator: ParticipantID = try read()
        return originator == .zero ? nil : originator
    }

    @_lifetime(self: copy self)
    mutating func readSeat() throws(WireError) -> PlaybackSeat {
        var seat = PlaybackSeat(
            participant: try read(),
            item: try readItem(),
            since: try readPosition(),
            ready: try readPosition(),
            card: try readCard()
        )
        for _ in 0..<(try readCount(limit: PlaybackState.suspensionLimit)) {
            seat.suspensions.append(try readSuspension())
        }
        return seat
    }

    /// Reads all of a session's playback; throws unless every table is inside its limit and in order.
    @_lifetime(self: copy self)
    package mutating func readPlayback() throws(WireError) -> PlaybackState {
        var state = PlaybackState()
        guard try readFlag() else { return state }
        if try readFlag() { state.current = try readItem() }
        state.currentSince = try readPosition()
        state.currentEntry = try readOptional()
        for _ in 0..<(try readCount(limit: PlaybackState.timelineLimit)) {
            let start = offset
            let timeline = try readTimeline()
            guard state.timeline(of: timeline.item) == nil else { throw .invalid(at: start) }
            state.timelines.append(timeline)
        }
        for _ in 0..<(try readCount(limit: Limits.participants)) {
            let start = offset
            let seat = try readSeat()
            guard state.seats.last.map({ $0.participant < seat.participant }) ?? true else {
                throw .invalid(at: start)
            }
            state.seats.append(seat)
        }
        for _ in 0..<(try readCount(limit: PlaybackState.playlistLimit)) {
            state.playlist.append(try readEntry())
        }
        state.rules = try readRules()
        return state
    }
}
