package import Huddle
package import MeshNet
package import MeshPlayback
package import MeshTimeline
package import MeshWire
import Synchronization

/// A real player that goes with those of the others: mpv, told by a follower what a session's log says.
///
/// ```
/// session ⇄ CoordinatorLink ─ steps → PlayerFollower ─ commands → MPVPlayer
///                ↑ ready, ended, stalls ┘        ↑ reports ──────────┘
/// ```
///
/// It has a thread of its own, so that nothing comes between an instant and the command that is due then. All that
/// a program wants may be said from any thread and happens in that order.
package actor PlayerHost {
    /// What the program may want to know.
    package enum Event: Hashable, Sendable {
        /// Something other than the position changed.
        case state(PlayerState)
        /// A person pressed a key in the player's window.
        case key(PlayerKey)
        /// A person typed a chat message in the player's window.
        case chat(String)
        /// A seek in the player's window was undone, because the player was not where the others are.
        case seekIgnored
        /// The room did not take what was wanted.
        case refused(HuddleError)
    }

    private typealias Request = @Sendable (isolated PlayerHost) async -> Void

    /// Where player and follower live.
    package nonisolated let loop: EventLoop
    /// The way into a session.
    package nonisolated let link: CoordinatorLink
    /// What happens, for one reader.
    package nonisolated let events: MailboxSequence<Event>

    private nonisolated let mailbox = Mailbox<Event>(.newest(256))
    private nonisolated let requests = Mailbox<Request>(.newest(1024))
    private nonisolated let published = Mutex(PlayerState())
    private let options: PlayerOptions

    private var player: MPVPlayer?
    private var follower: PlayerFollower
    private var item: ItemID?
    /// What the follower calls the item, whatever it is called since.
    private var firstName: ItemID?
    private var card = ItemCard()
    private var source: PlayerSource?
    private var state = PlayerState()
    private var timer: LoopTimer?
    private var pendingEnd: PendingEnd = PendingEnd()
    /// The suspensions that the player itself caused.
    private var stall: UInt64?
    private var absence: UInt64?
    private var sleep: UInt64?
    /// A seek in the player's window, which goes to the group once the user lets go.
    private var scrub: (token: UInt64, target: Int64, until: Instant)?

    /// The loop's thread.
    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    /// A host whose player is started by the first ``load(_:as:card:standing:)``.
    ///
    /// - Parameters:
    ///   - options: The player's looks.
    ///   - settings: What holds for this participant alone.
    ///   - link: The way into a session, of which the host reads the steps.
    /// - Throws: ``PlayerError/system(_:)`` if there is no thread for it.
    package init(
        options: PlayerOptions = PlayerOptions(),
        settings: PlayerFollower.Settings = PlayerFollower.Settings(),
        link: CoordinatorLink = CoordinatorLink()
    ) throws(PlayerError) {
        do {
            loop = try EventLoop(name: "huddle-player")
        } catch {
            throw .system("\(error)")
        }
        self.options = options
        self.link = link
        follower = PlayerFollower(settings: settings)
        events = mailbox.makeSequence()
        let (steps, requests) = (link.steps, requests.makeSequence())
        Task { [weak self] in
            for await step in steps { await self?.take(step) }
        }
        Task { [weak self] in
            for await request in requests {
                guard let self else { return }
                await request(self)
            }
        }
    }

    isolated deinit {
        if let timer { loop.remove(timer) }
        link.close()
        requests.finish()
        mailbox.finish()
    }

    /// What the player has on, from any thread.
    package nonisolated var current: PlayerState { published.withLock(\.self) }

    // MARK: What a program wants

    /// Opens an item; it stands at `standing` unless the session knows more of it.
    ///
    /// - Parameters:
    ///   - source: This participant's copy.
    ///   - item: What the session calls it.
    ///   - card: What the others are told of the copy; its duration is added once it is known.
    ///   - standing: Where it begins, and whether it runs then.
    package nonisolated func load(
        _ source: PlayerSource,
        as item: ItemID,
        card: ItemCard = ItemCard(),
        standing: Coordinator.Standing = Coordinator.Standing()
    ) {
        requests.send { await $0.open(source, item, card, standing) }
    }

    /// Calls the item that is on by another name; the others go by that one.
    ///
    /// A file's name is made of what is in it and of the room, so it has none before there is a session.
    package func rename(to item: ItemID, card: ItemCard) {
        guard self.item != nil, item != self.item else { return }
        (self.item, self.card) = (item, card)
        self.card.duration = state.duration
        link.tell { [card = self.card, standing] in
            $0.change(to: item, card: card, standing: standing)
        }
    }

    /// What the player does by itself.
    private var standing: Coordinator.Standing {
        Coordinator.Standing(
            itemTime: follower.position ?? 0,
            rate: state.isRunning ? Timeline.normalRate : nil
        )
    }

    /// Has nothing on any more.
    package nonisolated func unload() {
        requests.send { host in
            host.follower.load(nil)
            host.state.stage = .empty
            host.endAbsence()
            host.link.tell { $0.change(to: nil) }
            host.tellPlayer { $0.unload() }
            host.publish()
        }
    }

    /// Runs, with the others or alone.
    ///
    /// - Parameters:
    ///   - rate: In millionths; `nil` for that of the item.
    ///   - isImmediate: Whether nobody waits for those who are not ready.
    package nonisolated func play(rate: Int32? = nil, isImmediate: Bool = false) {
        requests.send {
            if case .failed = $0.state.stage, await $0.retry() { return }
            let firstFrame = $0.follower.firstFrame
            $0.ask(.play(rate: rate, firstFrame: firstFrame, isImmediate: isImmediate))
        }
    }

    /// Opens once more what could not be played.
    private func retry() async -> Bool {
        guard let source, let item else { return false }
        await open(source, item, card, Coordinator.Standing())
        return true
    }

    /// Stands; if it `snaps`, all stand at the frame that this player shows.
    package nonisolated func pause(snaps: Bool = true) {
        requests.send { $0.ask(.pause(itemTime: $0.place, snaps: snaps)) }
    }

    /// Where all are, as this player shows it; or as the others do, if it is elsewhere.
    private var place: Int64 {
        let own: Int64 = follower.position ?? 0
        guard link.coordinator.target != nil, let group = groupPosition,
            !state.isRunning || abs(group - own) > 250_000_000
        else { return own }
        return group
    }

    /// Where the group is, even while this player does not follow it.
    package nonisolated var groupPosition: Int64? {
        guard let timeline = link.coordinator.view?.timeline else { return nil }
        guard timeline.phase == .running else { return timeline.itemTime }
        return link.clock.map { timeline.position(at: $0.session(at: SystemClock.now())) }
    }

    /// Whether the player cannot go where the group is: its source cannot seek, or its copy is too short.
    package nonisolated var isOutOfReach: Bool {
        let (state, tolerance): (PlayerState, Int64) = (current, 2_000_000_000)
        guard state.stage == .shown, let phase = link.coordinator.target?.phase, phase != .ended,
            let group = groupPosition
        else { return false }
        guard state.isSeekable else { return abs(group - state.position) > tolerance }
        let end: Int64 = state.duration == 0 && state.isAtEnd ? state.position : state.duration
        return end > 0 && group - end > tolerance
    }

    /// Keeps this player from ending an item while a viewer of unknown length plays on.
    ///
    /// - Parameter participants: Those that have no player, or are not at the group's position.
    package nonisolated func waitForLongerCopies(ignoring participants: Set<ParticipantID>) {
        requests.send { $0.pendingEnd.wait(ignoring: participants) }
    }

    /// The length of the longest copy in the group, or 0 if none is known.
    package nonisolated var groupDuration: Int64 {
        let coordinator: Coordinator = link.coordinator
        let seats: [PlaybackSeat] =
            coordinator.view?.state.seats.filter { $0.item == coordinator.item } ?? []
        return seats.map(\.card.duration).reduce(current.duration, max)
    }

    /// Opens the item again, without changing what the group does.
    package nonisolated func reload() { requests.send { _ = await $0.retry() } }

    /// Goes to a position, in nanoseconds; what runs runs on from there.
    package nonisolated func seek(to itemTime: Int64, isImmediate: Bool = false) {
        requests.send {
            // Who asks for more than there is wants its end.
            let end = $0.groupDuration > 0 ? $0.groupDuration : Timeline.itemTimes.upperBound
            let itemTime = min(max(itemTime, 0), end)
            let firstFrame = $0.follower.firstFrame
            $0.ask(.seek(itemTime: itemTime, firstFrame: firstFrame, isImmediate: isImmediate))
        }
    }

    /// Runs at another rate, in millionths, from now on or once it runs.
    package nonisolated func change(rate: Int32) {
        requests.send { $0.ask(.rate(rate)) }
    }

    /// Shows a line over the picture for 3 s; whatever it says, it is shown as it is.
    package nonisolated func show(_ notice: String) {
        requests.send { $0.tellPlayer { $0.show(notice) } }
    }

    /// Adds lines to the overlay at the picture's left, for 10 s.
    package nonisolated func overlay(_ lines: [String]) {
        requests.send { $0.tellPlayer { $0.overlay(lines) } }
    }

    /// How loud it is, in percent.
    package nonisolated func turn(to volume: Double, isMuted: Bool) {
        requests.send { host in
            host.tellPlayer { $0.turn(to: volume, isMuted: isMuted) }
            host.state.volume = volume
            host.state.isMuted = isMuted
            host.publish()
        }
    }

    /// How much later this participant hears, and how far its copy is shifted.
    package nonisolated func change(settings: PlayerFollower.Settings) {
        requests.send {
            $0.follower.settings = settings
            $0.poll()
        }
    }

    /// The machine is about to sleep: nothing sounds, and nobody waits.
    package nonisolated func fallAsleep() {
        requests.send { host in
            guard host.sleep == nil else { return }
            host.sleep = host.link.tell { $0.begin(SuspensionReason("asleep")) }
            host.follower.sleep(now: host.loop.now)
            host.poll()
        }
    }

    /// The machine is awake again: the player goes where the others are.
    package nonisolated func wake() {
        requests.send { host in
            guard let sleep = host.sleep else { return }
            host.sleep = nil
            host.follower.wake(now: host.loop.now)
            host.link.tell { $0.end(sleep) }
        }
    }

    /// Ends the player, and returns once it is gone: after 3 s at most.
    package func end() async {
        let player = player
        self.player = nil
        link.close()
        requests.finish()
        await player?.end()
    }

    /// The process id of the player, if there is one.
    package var processID: Int32? { player?.assumeIsolated { $0.processID } }

    // MARK: The session

    private func ask(_ intent: PlaybackOperation.Intent) {
        link.tell { $0.ask(intent) }
    }

    private func take(_ step: CoordinatorLink.Step) {
        switch step {
        case .follow(var timeline):
            if let firstName, timeline?.item == item { timeline?.item = firstName }
            follower.follow(timeline, now: loop.now)
        case .perform(let intent): follower.perform(intent, now: loop.now)
        case .refused(let error): mailbox.send(.refused(error))
        }
        poll()
    }

    // MARK: The player

    /// As ``load(_:as:card:standing:)``; returns once the player has been told.
    package func open(
        _ source: PlayerSource,
        _ item: ItemID,
        _ card: ItemCard,
        _ standing: Coordinator.Standing
    ) async {
        (self.item, firstName, self.card, self.source) = (item, item, card, source)
        let volume = (state.volume, state.isMuted)
        let loadCount = state.loadCount + 1
        state = PlayerState()
        state.loadCount = loadCount
        if let token = scrub.take()?.token { link.tell { $0.end(token) } }
        (state.stage, state.volume, state.isMuted) = (.loading, volume.0, volume.1)
        follower.load(item)
        publish()
        endAbsence()
        link.tell { $0.change(to: item, card: card, standing: standing) }
        do throws(PlayerError) {
            let player = try await started()
            try load(source, in: player)
        } catch {
            fail(error)
        }
    }

    private func load(_ source: PlayerSource, in player: MPVPlayer) throws(PlayerError) {
        let failure = player.assumeIsolated { player -> PlayerError? in
            do throws(PlayerError) {
                try player.load(source)
                return nil
            } catch {
                return error
            }
        }
        if let failure { throw failure }
    }

    private func started() async throws(PlayerError) -> MPVPlayer {
        if let player { return player }
        let player = try await MPVPlayer(options: options, on: loop) {
            [weak self] output, instant in
            self?.assumeIsolated { $0.hear(output, instant) }
        }
        self.player = player
        return player
    }

    private func hear(_ output: MPVPlayer.Output, _ instant: Instant) {
        switch output {
        case .report(let report):
            follower.handle(report, at: instant)
            note(report)
            poll()
        case .key(let key): mailbox.send(.key(key))
        case .chat(let text): mailbox.send(.chat(text))
        case .userSeek(let position):
            noteUserSeek(to: follower.settings.common(position), at: instant)
        case .responsive(let isResponsive):
            state.isFrozen = !isResponsive
            publish()
        case .volume(let volume, let isMuted):
            (state.volume, state.isMuted) = (volume, isMuted)
            publish()
        case .failed(let error): fail(error)
        }
    }

    private func noteUserSeek(to target: Int64, at instant: Instant) {
        guard scrub != nil || link.coordinator.target != nil else { return }
        // mpv does not say whether a seek was relative, and one from the wrong place would rewind everybody.
        guard
            scrub != nil || abs((groupPosition ?? state.position) - state.position) < 3_000_000_000
        else {
            return mailbox.send(.seekIgnored)
        }
        let token: UInt64 = scrub?.token ?? link.tell { $0.begin(.userIsChangingCurrentTime) }
        follower.follow(nil, now: instant)
        scrub = (token, max(target, 0), instant + .milliseconds(200))
    }

    private func note(_ report: PlayerReport) {
        switch report {
        case .loaded(let duration, let frame, let isSeekable):
            state.duration = duration > 0 ? follower.settings.common(duration) : 0
            (state.frame, state.isSeekable) = (frame, isSeekable)
            publishDuration(state.duration)
        case .restarted:
            state.stage = .shown
            state.restartCount += 1
            state.isAtEnd = false
        case .stalled(let isStalled): state.isStalled = isStalled
        case .ended:
            (state.isAtEnd, state.isRunning) = (true, false)
            if state.duration == 0 { publishDuration(max(follower.position ?? state.position, 1)) }
        case .lost: state.stage = .loading
        case .moved: state.isAtEnd = false
        case .position, .progressing: break
        }
    }

    private func publishDuration(_ duration: Int64) {
        guard exchange(&card.duration, with: duration) != duration else { return }
        link.tell { [card] in $0.describe(card) }
    }

    private func fail(_ error: PlayerError) {
        (state.stage, state.isRunning) = (.failed(error), false)
        follower.load(nil)
        tellPlayer { $0.perform(.pause) }
        if absence == nil {
            absence = link.tell { $0.begin(.coordinatedPlaybackNotPossible) }
        }
        publish()
    }

    /// That one item cannot be played says nothing of the next, nor of another try.
    private func endAbsence() {
        guard let absence else { return }
        self.absence = nil
        link.tell { $0.end(absence) }
    }

    private func send(_ command: PlayerCommand) {
        switch command {
        case .pause: state.isRunning = false
        case .resume: state.isRunning = true
        case .seek, .rate: break
        }
        tellPlayer { $0.perform(command) }
    }

    /// Both live on the same thread, so there is nothing to wait for.
    private func tellPlayer(_ body: (isolated MPVPlayer) -> Void) {
        player?.assumeIsolated(body)
    }

    // MARK: The follower

    /// Does what is due, and comes back when the next thing is.
    private func poll() {
        let now = loop.now
        let clock = link.clock
        follower.clockChanged(clock, now: now)
        var outputs: [PlayerFollower.Output] = []
        var deadline = follower.poll(now: now, into: &outputs)
        for output in outputs { take(output) }
        if let (token, target, until) = scrub, until <= now {
            scrub = nil
            link.tell { $0.end(token, proposing: target) }
        }
        deadline = earliest(deadline, scrub?.until)
        if pendingEnd.isWaiting {
            if let revision = pendingEnd.take(in: link.coordinator.view) {
                link.report(.ended(revision: revision))
            }
            deadline = earliest(deadline, now + .milliseconds(100))
        }
        if clock == nil, link.coordinator.target != nil {
            // The session's clock is asked for when something is on, and nobody says when it is known.
            deadline = min(deadline ?? .distantFuture, now + .milliseconds(20))
        }
        state.position = follower.position ?? state.position
        state.positionInstant = now
        state.error = follower.error
        publish()
        let timer = timer ?? loop.makeTimer { [weak self] in self?.assumeIsolated { $0.poll() } }
        self.timer = timer
        loop.arm(timer, at: deadline)
    }

    private func take(_ output: PlayerFollower.Output) {
        switch output {
        case .command(let command): send(command)
        case .ready(let revision): link.report(.ready(revision: revision))
        case .ended(let revision): pendingEnd.set(revision)
        case .stalled(true): if stall == nil { stall = link.tell { $0.begin(.stallRecovery) } }
        case .stalled(false):
            guard let stall else { return }
            self.stall = nil
            link.tell { $0.end(stall) }
        case .outOfStep(let isOutOfStep): state.isOutOfStep = isOutOfStep
        }
    }

    private func publish() {
        let old = published.withLock { published in
            defer { published = state }
            return published
        }
        if !state.isLike(old) { mailbox.send(.state(state)) }
    }
}
