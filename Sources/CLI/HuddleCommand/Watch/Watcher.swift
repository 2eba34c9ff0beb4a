import Huddle
import HuddleConsole
import HuddleMedia
import MeshNet
import MeshPlayback
import MeshTimeline
import MeshWire

/// Joins one person's player to the room's session of films: what is on, what comes next, who did what.
@MainActor
final class Watcher {
    let plan: WatchPlan
    let place: WatchRoom
    let session: Session
    let host: PlayerHost
    let screen: WatchScreen
    let ending = Ending()

    var programme: Programme
    var view: PlaybackView?
    var news = WatchNews()
    /// What was said last; somebody who does a thing again and again is told of once.
    private var lastNews = ""
    var seeks = SeekThrottle()
    var errors = ReportedErrors()
    /// Shows the film to the desktop, once there is one.
    var desktop: Desktop?
    /// Who leads the room just now.
    var leader: NodeID?
    /// What the player has on, as the session calls it.
    private var loaded: ItemID?
    private var isSettled = false
    /// Whether nothing is known yet of the first film.
    private var isOpening = true
    /// The rate that was asked for last, and when.
    private var lastRate: (rate: Int32, at: Instant)?
    /// The entry that this person went to and the view does not show yet.
    private var lastTurn: (entry: UInt64, at: Instant)?
    /// The suspension of a person who stands while the others go on.
    private var absence: UInt64?

    /// The one session of a room in which its films run.
    private static let sessionName = "films"

    init(_ plan: WatchPlan, _ place: WatchRoom) async throws(Failure) {
        (self.plan, self.place) = (plan, place)
        screen = WatchScreen(isJSON: plan.wantsJSON)
        do {
            session = try await place.room.standingSession(Self.sessionName)
        } catch {
            throw Failure(error)
        }
        do {
            host = try PlayerHost(options: plan.player, settings: plan.settings)
        } catch {
            throw Failure(error)
        }
        var items: [MediaItem] = []
        for target in plan.targets {
            do throws(MediaItemError) {
                items.append(
                    WatchPlan.isAddress(target)
                        ? try await MediaItem(
                            address: target,
                            in: session.playback,
                            isPrivate: plan.isPrivate
                        )
                        : try await MediaItem(
                            file: target,
                            in: session.playback,
                            isPrivate: plan.isPrivate
                        )
                )
            } catch {
                throw Failure(error)
            }
        }
        programme = Programme(items)
    }

    /// Watches until the person, or a signal, ends it; answers the exit code.
    func run() async -> Int32 {
        for item in programme.items where item.isGrowing {
            screen.note(
                "\(item.title) was just modified; if it is still being written, playback "
                    + "may end early",
                style: .yellow
            )
        }
        if !plan.player.isHeadless, !PlayerOptions.hasDesktop {
            screen.note(
                "DISPLAY and WAYLAND_DISPLAY are not set; video may not be shown",
                style: .yellow
            )
        }
        await greet()
        ending.followSignals()
        host.link.connect(to: session, isJoined: true) { [host] in host.current.standing }
        if !plan.waits.isEmpty { host.link.tell { [plan] in $0.wait(for: plan.waits) } }
        let input = WatchInput(isJSON: plan.wantsJSON)
        let tasks = [
            Task { await followViews() }, Task { await followPlayer() },
            Task { await followPeople() }, Task { await followRoom() },
            Task { await followDesktop() },
            Task { await follow(input) },
            Task { await tick() },
        ]
        let code = await ending.wait()
        for task in tasks { task.cancel() }
        input.end()
        screen.end()
        await host.end()
        return code
    }

    // MARK: What is on

    private func followViews() async {
        for await view in await session.playback.views() {
            let old = self.view
            self.view = view
            if view.state.currentEntry == lastTurn?.entry { lastTurn = nil }
            if !isSettled {
                isSettled = true
                await settle(view)
            }
            for line in news.lines(from: old, to: view) where line != lastNews {
                lastNews = line
                announce(line)
            }
            if let item = self.view?.state.current, item != loaded { open(item) }
            // The last who could play it is gone: said once more that it cannot be played, the room goes on.
            if !view.state.isPlayable, entry(1) != nil,
                let impossibility = view.state.seat(of: view.participant)?.impossibility
            {
                await submit(.suspend(impossibility))
            }
        }
        ending.end(ExitCode.success)
    }

    /// Whoever comes to an empty room brings the programme; whoever comes later watches what is on.
    private func settle(_ view: PlaybackView) async {
        if !view.isLead, plan.isLeadOnly || !plan.waits.isEmpty {
            announce("ignoring --lead and --wait-for: only the session's lead can set them")
        } else if plan.isLeadOnly {
            await reserve(view)
        }
        let others = view.state.seats.map(\.participant).filter {
            $0 != view.participant && view.present.contains($0)
        }
        guard others.isEmpty, let first = programme.entries.first else {
            if programme.items.count > max(view.state.playlist.count, 1) {
                announce("using the session's playlist; your additional files were not added")
            }
            return
        }
        for entry in view.state.playlist { await submit(.dequeue(entry.id)) }
        await submit(.enqueue(programme.entries, after: nil))
        await submit(
            .item(first.item, card: first.card, entry: first.id, startAt: 0, isForAll: true)
        )
        // All who watched went away at once; nobody knows where they were, and who comes has pressed nothing.
        if view.state.current.flatMap(view.state.timeline)?.isMeantToRun == true {
            await submit(.pause(itemTime: 0, snaps: true))
        }
    }

    private func reserve(_ view: PlaybackView) async {
        var rules = view.state.rules
        rules.leadOnly = Set(PlaybackRules.Action.allCases)
        await submit(.rules(rules))
    }

    private func open(_ item: ItemID) {
        guard let view else { return }
        loaded = item
        seeks = SeekThrottle()
        guard let index = programme.index(for: item, in: view.state) else {
            let title = view.state.playlist.first { $0.item == item }?.card.title ?? ""
            host.unload()
            isOpening = false
            return announce(
                "the others are watching \(title.isEmpty ? "a film" : title); none of your "
                    + "files matches it"
            )
        }
        let copy = programme.items[index]
        if programme.items.count > 1 { announce("now playing: \(copy.title)") }
        screen.tell("item", ["title": .string(copy.title)])
        host.load(copy.source, as: item, card: copy.card)
    }

    /// Says it in the terminal and over the picture.
    func announce(_ line: String) {
        screen.note(line)
        host.show(line)
    }

    /// Has the log say it; answers whether it does.
    ///
    /// It is meant of what the view shows, or with `isNew` of what the log says already.
    @discardableResult
    func submit(_ intent: PlaybackOperation.Intent, isNew: Bool = false) async -> Bool {
        do {
            try await session.playback.submit(intent, basedOn: isNew ? nil : view?.position)
            return true
        } catch {
            announce(error.description)
            return false
        }
    }

    // MARK: What the person wants

    /// What is wanted before the first film is open waits for it, 10 s at most: there is nothing to move yet.
    private func follow(_ input: WatchInput) async {
        let patience = SystemClock.now() + .seconds(10)
        for await wish in input.wishes {
            while isOpening, SystemClock.now() < patience, !Task.isCancelled,
                wish != .key(.quit), wish != .request(.quit)
            {
                await host.loop.sleep(for: .milliseconds(20))
            }
            await take(wish)
        }
    }

    func take(_ wish: WatchWish) async {
        switch wish {
        case .request(let request): await take(request)
        case .invite: await invite()
        case .key(let key):
            let request = key.request(
                isRunning: isRunning,
                rate: wishedRate(now: SystemClock.now()),
                frame: host.current.frame
            )
            if let request { await take(request) } else { stepAside() }
        }
    }

    func take(_ request: MediaRequest) async {
        switch request {
        case .play where !hasCopy, .pause where !hasCopy, .playPause where !hasCopy:
            announce("cannot play or pause: you have no copy of this item")
        case .play: host.play()
        case .pause: host.pause()
        case .playPause: isRunning ? host.pause() : host.play()
        case .skip(let time):
            move(to: (seeks.place(now: SystemClock.now()) ?? host.current.position) + time)
        case .seek(let itemTime): move(to: itemTime)
        case .rate(let rate):
            lastRate = (rate, SystemClock.now())
            host.change(rate: rate)
        case .volume(let volume): host.turn(to: volume, isMuted: host.current.isMuted)
        case .next: await turn(by: 1)
        case .previous: await turn(by: -1)
        case .quit: ending.end(ExitCode.success)
        }
    }

    /// The rate of what is on, or what it is about to be: who presses twice wants twice as much.
    private func wishedRate(now: Instant) -> Int32 {
        if let lastRate, now - lastRate.at < SeekThrottle.pause { return lastRate.rate }
        return view?.timeline?.rate ?? Timeline.normalRate
    }

    private var hasCopy: Bool {
        guard let state = view?.state, let item = state.current else { return false }
        return programme.index(for: item, in: state) != nil
    }

    private var isRunning: Bool {
        // What cannot be seen runs for the others alone; who wants to play it has it opened once more.
        guard isSeeing else { return false }
        return absence == nil ? view?.timeline?.isMeantToRun ?? false : host.current.isRunning
    }

    private func move(to itemTime: Int64) {
        guard !host.current.isStream else { return announce("this stream is not seekable") }
        let end = host.current.duration
        seeks.want(min(max(itemTime, 0), end > 0 ? end : .max))
        moveOn()
    }

    private func moveOn() {
        guard let itemTime = seeks.take(now: SystemClock.now()) else {
            // What everybody sees next is shown to the one who moves at least in figures.
            if let target = seeks.target { host.show(clock(target)) }
            return
        }
        host.seek(to: itemTime)
    }

    /// Stands while the others go on, or goes where they are.
    private func stepAside() {
        if let absence {
            self.absence = nil
            host.link.tell { $0.end(absence) }
            return announce("rejoined group playback")
        }
        absence = host.link.tell { $0.begin(.userActionRequired) }
        host.pause()
        announce("paused for you only; press P to rejoin the others")
    }

    private func turn(by count: Int) async {
        let own = lastTurn.flatMap { SystemClock.now() - $0.at < .seconds(5) ? $0.entry : nil }
        guard let entry = entry(count, from: own) else {
            return announce("no \(count > 0 ? "next" : "previous") item in the playlist")
        }
        let isDone = await submit(
            .item(entry.item, card: entry.card, entry: entry.id, startAt: 0, isForAll: true),
            isNew: own != nil
        )
        guard isDone, view?.state.currentEntry != entry.id else { return }
        lastTurn = (entry.id, SystemClock.now())
    }

    /// The entry of the playlist so many places behind what is on, or behind another entry.
    func entry(_ count: Int, from other: UInt64? = nil) -> PlaylistEntry? {
        guard let state = view?.state,
            let place = state.playlist.firstIndex(where: { $0.id == other ?? state.currentEntry }),
            state.playlist.indices.contains(place + count)
        else { return nil }
        return state.playlist[place + count]
    }

    // MARK: The player

    private func followPlayer() async {
        var stage = PlayerState.Stage.empty
        for await event in host.events {
            switch event {
            case .key(let key): await take(.key(key))
            case .refused(let error): announce(error.description)
            case .state(let state):
                if state.stage != stage { entered(state) }
                stage = state.stage
            }
        }
    }

    /// Says what a person has to know of an item that is open now, or will not be.
    private func entered(_ state: PlayerState) {
        switch state.stage {
        case .empty, .loading: return
        case .shown:
            guard state.isStream else { break }
            announce(
                "this stream is not seekable (it is live, or its server does not support "
                    + "range requests): play and pause are shared, but late joiners stay behind; "
                    + "use a local copy on each machine to stay in sync"
            )
        case .failed(let error):
            screen.note(error.description, style: .red)
            let next = entry(1) == nil ? "" : "; the item is skipped if no participant can play it"
            screen.say(Style.dim("press space to retry\(next)"))
        }
        isOpening = false
    }

    /// Whether there is a film here, or about to be.
    var isSeeing: Bool {
        switch host.current.stage {
        case .loading, .shown: true
        case .empty, .failed: false
        }
    }

    private func tick() async {
        var count = 0
        while !Task.isCancelled {
            moveOn()
            // A person watches the film and not the terminal; a program that is gone watches nothing.
            if plan.wantsJSON, isAbandoned(1) {
                Terminal.log("huddle: output closed; exiting")
                ending.end(ExitCode.success)
            }
            if count % 10 == 0 { await compareErrors() }
            if count % 5 == 0 {
                showStatus(isFull: count % 10 == 0)
                await desktop?.update(mediaStatus)
            }
            count += 1
            try? await Task.sleep(for: .milliseconds(100))
        }
    }
}

extension PlayerState {
    /// Whether what is on can only be played as it comes.
    fileprivate var isStream: Bool { stage == .shown && !isSeekable }

    /// What a player does by itself as it comes to a session.
    fileprivate var standing: Coordinator.Standing {
        Coordinator.Standing(itemTime: position, rate: isRunning ? Timeline.normalRate : nil)
    }
}
