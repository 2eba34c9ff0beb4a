import MeshTimeline
import MeshWire

// What each operation makes of a session's playback. A refused one throws before anything is kept.
//
//            paused      preparing        running           held          ended
//   play     preparing   as it was        as it was         preparing     preparing, from the start
//   pause    as it was   paused           paused, there     paused        paused
//   seek     paused      preparing        preparing         held          paused
//   go       refused     running          refused           refused       refused
//   ended    refused     refused          ended             refused       refused
//
// Once what is on has ended, or nobody who is there can play it, the next entry of the playlist is prepared for all.
//
// A revision names a frame that all shall show. What does not move the frame keeps it, so that whoever was
// ready stays ready, however long a pause takes.

extension PlaybackState {
    /// How long the others are waited for: at the first start of an item, after a seek, and otherwise.
    private static let patience: (first: Duration, seek: Duration, play: Duration) = (
        .seconds(10), .seconds(1), .seconds(2)
    )

    mutating func apply(
        _ operation: PlaybackOperation,
        by author: ParticipantID,
        among present: [ParticipantID],
        at position: Position
    ) throws(CommandRefusal) {
        switch operation.intent {
        case .item(let item, let card, let entry, let startAt, let isForAll):
            let isChange = isForAll && current != nil && isOther(item, entry: entry)
            guard !isChange || operation.basedOn >= currentSince else { throw .stale }
            let wasRunning = isChange && leave(at: operation.at)
            bring(item, startAt: startAt, at: operation.at, by: author, at: position)
            seat(author, at: item, card: card, position)
            if isForAll || current == nil { turn(to: item, entry: entry, at: position) }
            if isChange {
                begin(item, at: startAt, isRunning: wasRunning, operation.at, position)
            }
        case .rules(let rules):
            self.rules = rules
        case .enqueue(let entries, let place):
            try enqueue(entries, after: place)
        case .dequeue(let entry):
            playlist.removeAll { $0.id == entry }
            if entry == currentEntry { currentEntry = nil }
        case .ready(let revision):
            let place = try seatIndex(author)
            seats[place].ready = max(seats[place].ready, min(revision, position))
        case .suspend(let suspension):
            try suspend(suspension, by: author, among: present.count, operation.at, position)
            // Who speaks of what was on before says nothing of this.
            guard operation.basedOn >= currentSince, !isPlayable else { return }
            if let next = substitute {
                turn(
                    to: next,
                    isRunning: leave(at: operation.at),
                    by: author,
                    operation.at,
                    position
                )
            }
        case .resume(let token, let proposal):
            try resume(token, proposing: proposal, by: author, operation.at, position)
        case .ended(let revision):
            try end(revision, by: author, among: present, operation.at, position)
        case .play, .pause, .seek, .rate:
            let seat = seats[try seatIndex(author)]
            guard let place = timelines.firstIndex(where: { $0.item == seat.item }) else {
                throw .stale
            }
            try move(place, operation, by: author, since: seat.since, at: position)
        case .go, .release:
            preconditionFailure("the leader's operations have methods of their own")
        }
    }

    /// The leader starts what was being prepared.
    mutating func start(_ revision: Position, at instant: SessionInstant) throws(CommandRefusal) {
        let place = timelines.firstIndex { $0.revision == revision }
        guard let place, case .preparing = timelines[place].phase else { throw .stale }
        timelines[place].phase = .running
        timelines[place].at = instant
        // Both are bounded far below the end of the type.
        timelines[place].itemTime = min(
            timelines[place].itemTime + timelines[place].firstFrame,
            Timeline.itemTimes.upperBound
        )
    }

    /// The leader says that nobody waits for a suspension any more.
    mutating func release(_ revision: Position, at instant: SessionInstant) throws(CommandRefusal) {
        let place = timelines.firstIndex { $0.revision == revision }
        guard let place, case .held(let holder, _, _) = timelines[place].phase else { throw .stale }
        stopWaiting(for: holder)
        holdOrPrepare(place, instant)
    }

    // MARK: Timelines

    private mutating func move(
        _ place: Int,
        _ operation: PlaybackOperation,
        by author: ParticipantID,
        since: Position,
        at position: Position
    ) throws(CommandRefusal) {
        var timeline = timelines[place]
        switch operation.intent {
        case .play(let rate, let firstFrame, let isImmediate):
            if let rate, rate != timeline.rate { timeline.turn(to: rate, at: operation.at) }
            let due = operation.at + (isImmediate ? .zero : patience(for: timeline))
            switch timeline.phase {
            case .running:
                timelines[place] = timeline
                return
            case .held:
                guard isImmediate else { return }
                for place in seats.indices { stopWaiting(for: seats[place].participant) }
            case .preparing(let earlier):
                timeline.phase = .preparing(due: min(due, earlier))
                timelines[place] = timeline
                return
            case .ended:
                timeline.itemTime = 0
                timeline.revision = position
            case .paused: break
            }
            timeline.phase = .preparing(due: due)
            timeline.firstFrame = firstFrame
        case .pause(let itemTime, let snaps):
            switch timeline.phase {
            case .paused: return
            case .running:
                timeline.itemTime = itemTime
                timeline.revision = position
            case .preparing, .held, .ended: break
            }
            timeline.phase = .paused(snaps: snaps)
            timeline.at = operation.at
        case .seek(let itemTime, let firstFrame, let isImmediate):
            // Its author looked at another item.
            guard operation.basedOn >= since else { throw .stale }
            switch timeline.phase {
            case .paused, .ended: timeline.phase = .paused(snaps: true)
            case .running, .preparing:
                timeline.phase = .preparing(
                    due: operation.at + (isImmediate ? .zero : Self.patience.seek)
                )
            case .held: break
            }
            timeline.itemTime = itemTime
            timeline.at = operation.at
            timeline.firstFrame = firstFrame
            timeline.revision = position
        case .rate(let rate):
            guard operation.basedOn >= since else { throw .stale }
            timeline.turn(to: rate, at: operation.at)
        default:
            preconditionFailure("handled before: \(operation.intent)")
        }
        timeline.originator = author
        timelines[place] = timeline
    }

    /// A player came to the end; whoever has a longer copy plays on, and ends it in its turn.
    private mutating func end(
        _ revision: Position,
        by author: ParticipantID,
        among present: [ParticipantID],
        _ instant: SessionInstant,
        _ position: Position
    ) throws(CommandRefusal) {
        let place = timelines.firstIndex { $0.revision == revision }
        guard let place, timelines[place].phase == .running else { throw .stale }
        let (item, end) = (timelines[place].item, timelines[place].position(at: instant))
        let isLonger = seats.contains {
            $0.item == item && $0.participant != author && present.contains($0.participant)
                && $0.card.duration - end > Self.copyTolerance
        }
        guard !isLonger else { throw .stale }
        timelines[place].itemTime = end
        timelines[place].at = instant
        timelines[place].phase = .ended
        timelines[place].originator = author
        guard item == current, let entry = playlist.firstIndex(where: { $0.id == currentEntry }),
            playlist.indices.contains(entry + 1)
        else { return }
        turn(to: playlist[entry + 1], isRunning: true, by: author, instant, position)
    }

    /// The entry to go to from what nobody can play: the next, or the one before if all came from behind.
    private var substitute: PlaylistEntry? {
        guard let place = playlist.firstIndex(where: { $0.id == currentEntry }) else { return nil }
        let former = timelines.last { $0.item != current }?.item
        let isBackwards = playlist.firstIndex { $0.item == former } ?? 0 > place
        let before = isBackwards ? playlist[..<place].last { $0.item != current } : nil
        return before ?? playlist[place...].first { $0.item != current }
    }

    /// Everybody changes to an entry of the playlist, which begins anew.
    private mutating func turn(
        to next: PlaylistEntry,
        isRunning: Bool,
        by author: ParticipantID,
        _ instant: SessionInstant,
        _ position: Position
    ) {
        bring(next.item, startAt: 0, at: instant, by: author, at: position)
        turn(to: next.item, entry: next.id, at: position)
        begin(next.item, at: 0, isRunning: isRunning, instant, position)
    }

    /// What is on stops for whoever comes back to it; answers whether it was meant to run.
    private mutating func leave(at instant: SessionInstant) -> Bool {
        guard let place = timelines.firstIndex(where: { $0.item == current }) else { return false }
        switch timelines[place].phase {
        case .paused, .ended: return false
        case .preparing, .running, .held:
            timelines[place].itemTime = timelines[place].position(at: instant)
            timelines[place].at = instant
            timelines[place].phase = .paused(snaps: true)
            return true
        }
    }

    /// An item begins for everybody, whatever was known of it.
    private mutating func begin(
        _ item: ItemID,
        at itemTime: Int64,
        isRunning: Bool,
        _ instant: SessionInstant,
        _ position: Position
    ) {
        guard let place = timelines.firstIndex(where: { $0.item == item }) else { return }
        timelines[place].itemTime = itemTime
        timelines[place].at = instant
        timelines[place].revision = position
        timelines[place].phase =
            isRunning ? .preparing(due: instant + Self.patience.first) : .paused(snaps: true)
    }

    /// Copies that differ by less end together, in nanoseconds.
    private static let copyTolerance: Int64 = 2_000_000_000

    /// Whether this is not what is on: another item, or the same in another place of the playlist.
    private func isOther(_ item: ItemID, entry: UInt64?) -> Bool {
        guard item == current else { return true }
        guard let entry, let currentEntry else { return false }
        return entry != currentEntry
    }

    /// Everybody changes to an item.
    private mutating func turn(to item: ItemID, entry: UInt64?, at position: Position) {
        if isOther(item, entry: entry) { currentSince = position }
        current = item
        currentEntry = entry
        for place in seats.indices where seats[place].item != item {
            seats[place] = PlaybackSeat(
                participant: seats[place].participant,
                item: item,
                since: position
            )
        }
    }

    /// Whoever has not shown a frame of the item yet may still be loading it.
    private func patience(for timeline: Timeline) -> Duration {
        let isNew = seats.contains { $0.item == timeline.item && $0.ready == .zero }
        return isNew ? Self.patience.first : Self.patience.play
    }

    /// Makes a record of an item, unless there is one.
    private mutating func bring(
        _ item: ItemID,
        startAt: Int64,
        at instant: SessionInstant,
        by author: ParticipantID,
        at position: Position
    ) {
        if let place = timelines.firstIndex(where: { $0.item == item }) {
            timelines.append(timelines.remove(at: place))
            return
        }
        timelines.append(
            Timeline(
                item: item,
                revision: position,
                itemTime: startAt,
                at: instant,
                originator: author
            )
        )
        guard timelines.count > Self.timelineLimit else { return }
        // What nobody has on is forgotten first, oldest first.
        let idle = timelines.firstIndex { old in
            old.item != current && !seats.contains { $0.item == old.item }
        }
        timelines.remove(at: idle ?? 0)
    }

    // MARK: Seats

    private func seatIndex(_ participant: ParticipantID) throws(CommandRefusal) -> Int {
        guard let place = seats.firstIndex(where: { $0.participant == participant }) else {
            throw .stale
        }
        return place
    }

    private mutating func seat(
        _ participant: ParticipantID,
        at item: ItemID,
        card: ItemCard,
        _ position: Position
    ) {
        if let place = seats.firstIndex(where: { $0.participant == participant }) {
            if seats[place].item != item {
                seats[place].item = item
                seats[place].since = position
                seats[place].ready = .zero
            }
            seats[place].card = card
            return
        }
        let place = seats.firstIndex { participant < $0.participant } ?? seats.count
        let seat = PlaybackSeat(
            participant: participant,
            item: item,
            since: position,
            card: card
        )
        seats.insert(seat, at: place)
    }

    // MARK: Suspensions

    private mutating func suspend(
        _ suspension: PlaybackSuspension,
        by author: ParticipantID,
        among present: Int,
        _ instant: SessionInstant,
        _ position: Position
    ) throws(CommandRefusal) {
        let seat = try seatIndex(author)
        guard !seats[seat].suspensions.contains(where: { $0.token == suspension.token }) else {
            return
        }
        guard seats[seat].suspensions.count < Self.suspensionLimit else {
            throw .full(.suspensions, limit: Self.suspensionLimit)
        }
        var suspension = suspension
        let wait = rules.waits.first { $0.reason == suspension.reason }
        // A reason that nobody waits for now is not waited for later either.
        suspension.isReleased =
            wait.map { $0.participantLimit > 0 && present >= Int($0.participantLimit) } ?? true
        seats[seat].suspensions.append(suspension)
        guard !suspension.isReleased,
            let place = timelines.firstIndex(where: { $0.item == seats[seat].item })
        else { return }
        switch timelines[place].phase {
        case .running:
            timelines[place].itemTime = timelines[place].position(at: instant)
            timelines[place].revision = position
        case .preparing: break
        case .paused, .held, .ended: return
        }
        timelines[place].at = instant
        timelines[place].phase = hold(for: author, suspension, from: instant)
    }

    private mutating func resume(
        _ token: UInt64,
        proposing proposal: Int64?,
        by author: ParticipantID,
        _ instant: SessionInstant,
        _ position: Position
    ) throws(CommandRefusal) {
        let seat = try seatIndex(author)
        seats[seat].suspensions.removeAll { $0.token == token }
        guard let place = timelines.firstIndex(where: { $0.item == seats[seat].item }) else {
            return
        }
        if let proposal, seats[seat].suspensions.isEmpty {
            timelines[place].itemTime = proposal
            timelines[place].at = instant
            timelines[place].revision = position
            timelines[place].originator = author
            switch timelines[place].phase {
            case .running: timelines[place].phase = .preparing(due: instant + Self.patience.seek)
            case .ended: timelines[place].phase = .paused(snaps: true)
            case .paused, .preparing, .held: break
            }
        }
        if case .held = timelines[place].phase { holdOrPrepare(place, instant) }
    }

    /// Holds an item for the first suspension that is waited for, or goes on where there is none.
    private mutating func holdOrPrepare(_ place: Int, _ instant: SessionInstant) {
        for seat in seats where seat.item == timelines[place].item {
            guard let suspension = seat.suspensions.first(where: { !$0.isReleased }) else {
                continue
            }
            // Whoever is waited for still keeps the instant by which it is due.
            if case .held(seat.participant, suspension.reason, _) = timelines[place].phase {
                return
            }
            timelines[place].phase = hold(for: seat.participant, suspension, from: instant)
            return
        }
        timelines[place].phase = .preparing(due: instant + Self.patience.play)
    }

    private func hold(
        for participant: ParticipantID,
        _ suspension: PlaybackSuspension,
        from instant: SessionInstant
    ) -> Timeline.Phase {
        let most = rules.waits.first { $0.reason == suspension.reason }?.milliseconds ?? 0
        let due = instant + .milliseconds(Int64(most))
        return .held(
            by: participant,
            reason: suspension.reason,
            due: min(due, suspension.expectedEnd ?? due)
        )
    }

    private mutating func stopWaiting(for participant: ParticipantID) {
        guard let place = seats.firstIndex(where: { $0.participant == participant }) else { return }
        for index in seats[place].suspensions.indices {
            seats[place].suspensions[index].isReleased = true
        }
    }

    // MARK: Playlist

    private mutating func enqueue(
        _ entries: [PlaylistEntry],
        after place: UInt64?
    ) throws(CommandRefusal) {
        let known = playlist.map(\.id)
        let new = entries.filter { !known.contains($0.id) }
        guard playlist.count + new.count <= Self.playlistLimit else {
            throw .full(.playlist, limit: Self.playlistLimit)
        }
        let index = place.flatMap { id in playlist.firstIndex { $0.id == id } }
        playlist.insert(contentsOf: new, at: index.map { $0 + 1 } ?? playlist.count)
    }
}

extension Timeline {
    /// Runs at another rate from an instant on, or from its start if that lies ahead.
    fileprivate mutating func turn(to rate: Int32, at instant: SessionInstant) {
        if phase == .running {
            let start = max(instant, at)
            itemTime = position(at: start)
            at = start
        }
        self.rate = rate
    }
}
