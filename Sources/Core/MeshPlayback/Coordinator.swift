package import MeshTimeline
package import MeshWire

/// How one participant's player goes with the others' (`50-journal-and-playback.md` B4).
///
/// It is told what the room's log says and what the local program wants, and answers with what is to be done,
/// in that order: put an intent into the log, follow a timeline, or let the player do something alone.
/// Intents are submitted one after the other; each that the log refuses comes back by ``refused(_:)``.
package struct Coordinator: Sendable {
    /// What is to be done.
    package enum Action: Hashable, Sendable {
        /// This belongs into the room's log.
        case submit(PlaybackOperation.Intent)
        /// The player goes its own way and does this at once; nobody else is told.
        case perform(PlaybackOperation.Intent)
        /// The player keeps to this timeline from now on; `nil` if it goes on by itself, as it goes now.
        case follow(Timeline?)
    }

    /// What a player does by itself: a proposal, if the session knows nothing of its item.
    package struct Standing: Hashable, Sendable {
        /// The position that it shows, in nanoseconds.
        package var itemTime: Int64
        /// How fast it runs, in millionths; `nil` if it stands.
        package var rate: Int32?

        package init(itemTime: Int64 = 0, rate: Int32? = nil) {
            self.itemTime = itemTime
            self.rate = rate
        }
    }

    /// How it stands to a session.
    private enum Link: Sendable {
        /// It takes no part.
        case none
        /// It takes part, but has not heard yet what the log says; what is wanted meanwhile waits for that.
        case expected([PlaybackOperation.Intent])
        /// It takes part.
        case joined(PlaybackView)
    }

    /// What the player has on.
    package private(set) var item: ItemID?
    /// What the player keeps to just now.
    package private(set) var target: Timeline?
    /// Why it keeps to nothing, oldest first.
    package private(set) var suspensions: [PlaybackSuspension] = []
    private var link = Link.none
    private var card = ItemCard()
    /// Whether a seat was asked for, which may still be on its way into the log.
    private var isSeated = false
    /// The position to which the end of the last suspension calls all; then kept until the log shows that end.
    private var proposal: Int64?
    /// What the others shall wait for, if this program said so.
    private var waits: [PlaybackRules.Wait]?
    private var nextToken: UInt64 = 1

    package init() {}

    /// What the log says, once it is known.
    package var view: PlaybackView? {
        guard case .joined(let view) = link else { return nil }
        return view
    }

    // MARK: The session

    /// It takes part: what is wanted from now on is for all, though ``update(_:standing:)`` is still to come.
    package mutating func connect() {
        if case .none = link { link = .expected([]) }
    }

    /// It takes part no more; the player goes on by itself.
    package mutating func disconnect() -> [Action] {
        let early = early
        link = .none
        isSeated = false
        proposal = nil
        return retarget() + early.map(Action.perform)
    }

    /// The log says this.
    ///
    /// `standing` is what the player does as it comes to a session.
    package mutating func update(_ view: PlaybackView, standing: Standing = Standing()) -> [Action]
    {
        let early = early
        let old = self.view
        link = .joined(view)
        guard let old, old.participant == view.participant, old.seat == nil || view.seat != nil
        else {
            return takeSeat(standing) + early.flatMap { ask($0) } + retarget() + setWaits()
        }
        let isOver =
            suspensions.isEmpty
            ? view.seat?.suspensions.isEmpty ?? true
            : timeline(in: view)?.isOtherwise(than: timeline(in: old)) ?? true
        if isOver { proposal = nil }
        return retarget() + (old.isLead ? [] : setWaits())
    }

    /// The log refused what was submitted: the player goes back to what holds.
    package mutating func refused(_ intent: PlaybackOperation.Intent) -> [Action] {
        if case .resume(let token, .some) = intent {
            // Who may not move the others comes back all the same.
            proposal = nil
            return [.submit(.resume(token: token, proposing: nil))] + retarget()
        }
        return target.map { [.follow($0)] } ?? []
    }

    // MARK: The item (B4.1, 4.2)

    /// The player has another item on, or none.
    ///
    /// What the session knows of the item holds for the player too; what the player does is a proposal only if
    /// that is nothing.
    package mutating func change(
        to item: ItemID?,
        card: ItemCard = ItemCard(),
        standing: Standing = Standing()
    ) -> [Action] {
        let hadSeat = isSeated || view?.seat != nil
        let wasVacant = self.item == nil && hadSeat
        self.item = item
        self.card = card
        proposal = nil
        guard item == nil, hadSeat else {
            return takeSeat(standing, wasVacant: wasVacant) + retarget()
        }
        // A seat cannot be given back, and nobody shall wait for a player that has nothing on.
        return [.submit(.suspend(Self.vacancy))] + retarget()
    }

    /// The others are told more of this participant's copy.
    package mutating func describe(_ card: ItemCard) -> [Action] {
        self.card = card
        guard let item, view != nil else { return [] }
        return [.submit(.item(item, card: card, entry: nil, startAt: 0, isForAll: false))]
    }

    /// What the others see of a participant that has no item on; tokens of ``begin(_:expectedEnd:)`` start at 1.
    private static let vacancy = PlaybackSuspension(
        token: 0,
        reason: .coordinatedPlaybackNotPossible
    )

    private mutating func takeSeat(_ standing: Standing, wasVacant: Bool = false) -> [Action] {
        isSeated = view != nil && item != nil
        guard let view, let item else { return [] }
        let startAt = max(standing.itemTime, 0)
        var intents: [PlaybackOperation.Intent] = [
            .item(item, card: card, entry: nil, startAt: startAt, isForAll: false)
        ]
        // That it was vacant may still be on its way into the log.
        if wasVacant
            || view.seat?.suspensions.contains(where: { $0.token == Self.vacancy.token }) ?? false
        {
            intents.append(.resume(token: Self.vacancy.token, proposing: nil))
        }
        intents += suspensions.map { .suspend($0) }
        if let rate = standing.rate, suspensions.isEmpty, timeline(in: view) == nil {
            intents.append(.play(rate: rate, firstFrame: 0, isImmediate: false))
        }
        return intents.map(Action.submit)
    }

    // MARK: What the program wants (B4.4, 4.7)

    /// The program wants to play, pause, seek or change the rate.
    ///
    /// Without a session, without an item and while a suspension is open that stays with this player, for ever.
    package mutating func ask(_ intent: PlaybackOperation.Intent) -> [Action] {
        guard suspensions.isEmpty, item != nil else { return [.perform(intent)] }
        switch link {
        case .none: return [.perform(intent)]
        case .expected(let early):
            // Whoever wants more than this within a moment wants nothing in particular.
            if early.count < 64 { link = .expected(early + [intent]) }
            return []
        case .joined:
            // What runs already changes its rate at one instant for all, not for each as it hears of it.
            if case .play(let rate?, _, _) = intent, let target, target.phase == .running {
                return rate == target.rate ? [] : [.submit(.rate(rate))]
            }
            return [.submit(intent)]
        }
    }

    // MARK: Suspensions (B4.7)

    /// The player goes its own way from now on.
    ///
    /// - Parameters:
    ///   - reason: Why, for the others to see.
    ///   - expectedEnd: When it will be back, if that is known; who waits for it waits no longer.
    /// - Returns: What ``end(_:proposing:)`` needs, and what is to be done.
    package mutating func begin(
        _ reason: SuspensionReason,
        expectedEnd: SessionInstant? = nil
    ) -> (token: UInt64, actions: [Action]) {
        let token = nextToken
        nextToken += 1
        let suspension = PlaybackSuspension(token: token, reason: reason, expectedEnd: expectedEnd)
        suspensions.append(suspension)
        let isKnown = view != nil && item != nil
        return (token, retarget() + (isKnown ? [.submit(.suspend(suspension))] : []))
    }

    /// A suspension is over; harmless if it was already.
    ///
    /// The end of the last one brings the player back to the others.
    ///
    /// - Parameters:
    ///   - token: Which one.
    ///   - itemTime: Where all shall go, in nanoseconds; `nil` to go where they are. It counts once no other
    ///     suspension is open, unless somebody moved the item since.
    /// - Returns: What is to be done.
    package mutating func end(_ token: UInt64, proposing itemTime: Int64? = nil) -> [Action] {
        guard let index = suspensions.firstIndex(where: { $0.token == token }) else { return [] }
        suspensions.remove(at: index)
        if let itemTime { proposal = max(itemTime, 0) }
        let proposed = suspensions.isEmpty ? proposal : nil
        guard view != nil, item != nil else {
            guard let proposed else { return [] }
            proposal = nil
            return ask(.seek(itemTime: proposed, firstFrame: 0, isImmediate: false))
        }
        return [.submit(.resume(token: token, proposing: proposed))] + retarget()
    }

    // MARK: Waiting (B4.8)

    /// What the others shall wait for; it holds for the session as soon as this participant leads it.
    package mutating func wait(for waits: [PlaybackRules.Wait]) -> [Action] {
        self.waits = Array(waits.prefix(PlaybackRules.waitLimit))
        return setWaits()
    }

    private func setWaits() -> [Action] {
        guard let waits, let view, view.isLead, view.state.rules.waits != waits else { return [] }
        var rules = view.state.rules
        rules.waits = waits
        return [.submit(.rules(rules))]
    }

    // MARK: What is followed

    /// Follows what there is to follow now, if that is something else than before.
    private mutating func retarget() -> [Action] {
        // Where the others are is not where this participant is about to call them.
        let isFree = suspensions.isEmpty && proposal == nil && view?.seat?.item == item
        let new = isFree ? view.flatMap(timeline) : nil
        guard new != target else { return [] }
        target = new
        return [.follow(new)]
    }

    private func timeline(in view: PlaybackView) -> Timeline? {
        item.flatMap(view.state.timeline)
    }

    private var early: [PlaybackOperation.Intent] {
        guard case .expected(let intents) = link else { return [] }
        return intents
    }
}

extension PlaybackView {
    /// What the log says of this participant's player.
    fileprivate var seat: PlaybackSeat? { state.seat(of: participant) }
}

extension Timeline {
    /// Whether somebody did something to the item since, rather than wait for somebody or go on.
    fileprivate func isOtherwise(than old: Timeline?) -> Bool {
        guard let old else { return true }
        let isNewlyHeld = isHeld && !old.isHeld
        return isMeantToRun != old.isMeantToRun || (revision != old.revision && !isNewlyHeld)
    }

    private var isHeld: Bool {
        if case .held = phase { true } else { false }
    }

    private var isMeantToRun: Bool {
        switch phase {
        case .preparing, .running, .held: true
        case .paused, .ended: false
        }
    }
}
