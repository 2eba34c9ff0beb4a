import Huddle
import HuddleClient
import HuddleConsole
import HuddleDesktop
import HuddleMedia
import HuddleWeb
import MeshNet
import MeshPlayback
import MeshTimeline
import MeshWire
import Synchronization

/// Joins one person's player to the room's session of films: what is on, what comes next, who did what.
@MainActor
final class Watcher {
    let plan: WatchPlan
    let place: WatchRoom
    let session: Session
    let host: PlayerHost
    let screen: WatchScreen
    let films: SharedFilms
    private let chat: WatchChat
    private lazy var controls: WatchControls = WatchControls(host: host, port: session.playback) {
        [weak self] in self?.announce($0)
    }
    let ending = Ending()

    var programme: Programme
    var view: PlaybackView?
    var news = WatchNews()
    /// What was said last; somebody who does a thing again and again is told of once.
    private var lastNews = ""
    private var retry: SourceRetry = SourceRetry()
    /// The failure that was shown last, which a retry does not show again.
    private var lastFailure: PlayerError?
    /// The viewers whose players do not keep up, by their own account.
    var lags: [ParticipantID: Lag] = [:]
    var errors = ReportedErrors()
    /// Shows the film to the desktop, once there is one.
    var desktop: Desktop?
    /// The invitation that this viewer has printed.
    var printedInvite: Invite?
    /// Who leads the room just now.
    var leader: NodeID?
    /// What the player has on, as the session calls it.
    private var loaded: ItemID?
    /// The title of this viewer's copy or stream of it; `nil` without either.
    private(set) var title: String?
    private var isSettled = false
    /// Whether nothing is known yet of the first film.
    private var isOpening = true

    /// The entry that this person went to and the view does not show yet.
    private var lastTurn: (entry: UInt64, at: Instant)?

    /// Feeds a shared film to the player.
    private var rangeServer: RangeServer?
    /// The page for browser guests, with `--web`.
    let web: WebSite?

    init(
        _ plan: WatchPlan,
        _ place: WatchRoom,
        screen: WatchScreen,
        web: WebSite?
    ) async throws(Failure) {
        (self.plan, self.place, self.web, self.screen) = (plan, place, web, screen)
        do {
            host = try PlayerHost(options: plan.player, settings: plan.settings)
            host.waitForLongerCopies(ignoring: [])
        } catch {
            throw Failure(error)
        }
        do {
            let sharing: FileSharing = try await FileSharing(
                SharedFilms.sessionName,
                in: place.room
            )
            (session, films) = (sharing.session, SharedFilms(sharing))
            chat = await WatchChat(in: place.room, as: plan.name, screen: screen, host: host)
        } catch {
            throw Failure(error)
        }
        var items: [MediaItem] = []
        for target in plan.targets {
            do {
                items.append(
                    try await MediaItem(target, in: session.playback, isPrivate: plan.isPrivate)
                )
            } catch {
                throw Failure(error)
            }
        }
        programme = Programme(items)
    }

    /// Offers the films with these indices to the others, and shows how far hashing them is.
    func share(_ indices: some Sequence<Int>, showsProgress: Bool) async throws(Failure) {
        for index in indices where plan.shares {
            let (item, meter): (MediaItem, SharedMeter) = (programme.items[index], SharedMeter())
            defer { if showsProgress { meter.value.withLock { $0.clear() } } }
            try await films.offer(plan.targets[index], as: item.id) { done, total in
                if showsProgress {
                    meter.value.withLock { $0.show("reading \(item.title)", done: done, of: total) }
                }
            }
        }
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
        ending.followSignals()
        let home: Task<Void, Never> = Task {
            if await place.serveHome() { ending.end(ExitCode.success) }
        }
        let hashing: Task<Void, Never> = Task {
            do throws(Failure) {
                try await share(programme.items.indices.prefix(1), showsProgress: true)
            } catch {
                if !Task.isCancelled { screen.note(error.message, style: .red) }
                ending.end(ExitCode.failure)
            }
        }
        let end: Task<Int32, Never> = Task {
            defer { hashing.cancel() }
            return await ending.wait()
        }
        await hashing.value
        await greet()
        serveBrowsers()
        host.link.connect(to: session, isJoined: true) { [host] in host.current.standing }
        if !plan.waits.isEmpty { host.link.tell { [plan] in $0.wait(for: plan.waits) } }
        let input = WatchInput(isJSON: plan.wantsJSON)
        let tasks: [Task<Void, Never>] = [
            Task { await followViews() }, Task { await followPlayer() },
            Task { await followPeople() }, Task { await followRoom() },
            Task { await followDesktop() },
            Task { await follow(input) },
            Task { await tick(input) }, Task { await chat.receive() },
            Task { await chat.followGuests(announce) },
            Task { await films.follow { await openShared() } },
            Task {
                do throws(Failure) {
                    try await share(programme.items.indices.dropFirst(), showsProgress: false)
                } catch {
                    if !Task.isCancelled { screen.note(error.message, style: .yellow) }
                }
            },
        ]
        let code = await end.value
        for task in tasks + [home] { task.cancel() }
        input.end()
        let departure: String? = await place.departure()
        if let departure { screen.note(departure, style: .yellow) }
        screen.end()
        let dismissal: Task<Void, Never> = Task {
            if departure != nil { await web?.dismissGuests() }
        }
        await host.end()
        await dismissal.value
        return code
    }

    // MARK: What is on

    private func followViews() async {
        for await view in await session.playback.views() {
            let old = self.view
            self.view = view
            controls.note(old?.timeline, view.timeline)
            if view.state.currentEntry == lastTurn?.entry { lastTurn = nil }
            if !isSettled {
                isSettled = true
                await settle(view)
            }
            if let gateway = view.timeline?.originator.flatMap({ news.gateways[$0] }) {
                news.names[gateway.participantID] = await GuestActions(in: session).actor(
                    behind: gateway
                )
            }
            for line in news.lines(from: old, to: view) where line != lastNews {
                lastNews = line
                announce(line)
            }
            if let item = self.view?.state.current, item != loaded {
                await open(item)
            } else if old?.timeline?.phase == .ended, view.timeline?.phase != .ended,
                host.current.isStream
            {
                // A stream gets back to its start only by being opened again.
                host.reload()
            }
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
        if programme.items.isEmpty, view.state.current == nil { announce("nothing is playing yet") }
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

    private func open(_ item: ItemID) async {
        guard let view else { return }
        (loaded, title, lastFailure, retry) = (item, nil, nil, SourceRetry())
        if let index = programme.index(for: item, in: view.state) {
            let copy: MediaItem = programme.items[index]
            retry = SourceRetry(plan.targets[index])
            return load(copy.source, as: item, card: copy.card, title: copy.title)
        }
        guard await films.film(for: item) == nil else { return await openShared() }
        let name: String = view.state.playlist.first { $0.item == item }?.card.title ?? ""
        host.unload()
        isOpening = false
        announce(
            "the others are watching \(name.isEmpty ? "a film" : name); "
                + (programme.items.isEmpty ? "it is not shared" : "none of your files matches it")
                + ". Name your own copy after 'huddle watch', or ask someone who has it to add --share"
        )
    }

    /// Streams the current item, if this viewer lacks it and somebody shares it.
    private func openShared() async {
        guard let item = loaded, let film = await films.film(for: item), loaded == item,
            title == nil
        else { return }
        title = film.name
        do {
            let server: RangeServer = try await RangeServer(films.stream(film))
            guard loaded == item else { return }
            rangeServer = server
            let sources: [PlayerSource] = try server.urls.map { try PlayerSource(address: $0) }
            var source: PlayerSource = sources[0]
            (source.subtitles, source.isUntrusted) = (Array(sources.dropFirst()), true)
            let card: ItemCard? = view?.state.playlist.first { $0.item == item }?.card
            load(source, as: item, card: card ?? ItemCard(), title: film.name)
        } catch {
            announce("cannot stream \(film.name): \(error)")
        }
    }

    private func load(_ source: PlayerSource, as item: ItemID, card: ItemCard, title: String) {
        self.title = title
        if programme.items.count > 1 || source.isUntrusted { announce("now playing: \(title)") }
        screen.tell("item", ["title": .string(title)])
        var source: PlayerSource = source
        source.subtitles += plan.subtitles.map { PlayerSource(file: $0) }.filter {
            !source.subtitles.contains($0)
        }
        host.load(source, as: item, card: card)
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
                wish.needsItem
            {
                await host.loop.sleep(for: .milliseconds(20))
            }
            await take(wish)
        }
    }

    func take(_ wish: WatchWish) async {
        switch wish {
        case .request(let request): await take(request)
        case .invite:
            await invite()
            showGuestLink()
        case .revoke:
            guard let web else {
                return announce("there is no guest link; start with --web for one")
            }
            web.revokeGuests()
        case .draft(let text): screen.prompt(text)
        case .chat(let text):
            screen.prompt(nil)
            Task { await chat.send(text) }
        case .key(.pauseAlone): controls.toggleAlone()
        case .key(.undo): controls.undo()
        case .key(.help):
            for line in TerminalKeys.help { screen.note(line, style: .dim) }
            host.overlay(TerminalKeys.help.dropLast())
        case .key(let key): if let request = controls.request(for: key) { await take(request) }
        }
    }

    func take(_ request: MediaRequest) async {
        switch request {
        case .next: await turn(by: 1)
        case .previous: await turn(by: -1)
        case .quit: ending.end(ExitCode.success)
        case .play where title == nil, .pause where title == nil, .playPause where title == nil:
            announce("cannot play or pause: you have no copy of this item")
        default: controls.perform(request)
        }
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
            case .chat(let text): await take(.chat(text))
            case .seekIgnored:
                announce("your player is not where the others are, so that seek was undone")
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
        case .failed(lastFailure): break
        case .shown:
            guard state.isStream else { break }
            announce(
                "this stream is not seekable (it is live, or its server does not support "
                    + "range requests): play and pause are shared, but late joiners stay behind; "
                    + "use a local copy on each machine to stay in sync"
            )
        case .failed(let error):
            lastFailure = error
            screen.note(error.commandDescription, style: .red)
            let next = entry(1) == nil ? "" : "; the item is skipped if no participant can play it"
            screen.say(Style.dim("press space to retry\(next)"))
        }
        isOpening = false
    }

    /// Whether this viewer's player is frozen, or has stopped short of the group.
    var isBehind: Bool {
        let state: PlayerState = host.current
        guard state.stage == .shown, state.isSeekable, !state.isRunning,
            view?.timeline?.phase != .ended
        else { return state.isFrozen || state.isOutOfStep }
        return state.isFrozen || (host.groupPosition ?? 0) - state.position > 2_000_000_000
    }

    private func tick(_ input: WatchInput) async {
        var count = 0
        while !Task.isCancelled {
            controls.flush()
            input.resume()
            if let view, let line = news.waitNotice(view, now: SystemClock.now()) { announce(line) }
            controls.isWaiting = news.isWaiting
            if retry.isDue(host.current, isBehind: isBehind, now: SystemClock.now()) {
                host.reload()
            }
            if count % 10 == 0 { for line in await films.takeFailures() { announce(line) } }
            // A person watches the film and not the terminal; a program that is gone watches nothing.
            if plan.wantsJSON, isAbandoned(1) {
                Terminal.log("huddle: output closed; exiting")
                ending.end(ExitCode.success)
            }
            if count % 10 == 0 { await compareErrors() }
            if count % 5 == 0 {
                await compareProgress()
                showStatus(isFull: count % 10 == 0)
                desktop?.update(mediaStatus)
            }
            count += 1
            try? await Task.sleep(for: .milliseconds(100))
        }
    }
}

/// How a viewer's player differs from the group, as the viewers tell each other.
enum Lag: UInt8 {
    case stalled = 1
    /// It cannot go where the group is: its source is not seekable, or its copy is too short.
    case outOfReach
}

private final class SharedMeter: Sendable {
    let value: Mutex<TransferMeter> = Mutex(TransferMeter())
}

extension PlayerState {
    /// Whether there is a film here, or about to be.
    var isSeeing: Bool { stage == .loading || stage == .shown }

    /// Whether what is on can only be played as it comes.
    var isStream: Bool { stage == .shown && !isSeekable }

    /// What a player does by itself as it comes to a session.
    fileprivate var standing: Coordinator.Standing {
        Coordinator.Standing(itemTime: position, rate: isRunning ? Timeline.normalRate : nil)
    }
}
