import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshPlayback
import MeshTimeline
import MeshWire

/// Represents all browsers as one viewer in the room's film session.
///
/// It is always ready, so that a slow or sleeping browser holds up nobody.
@MainActor
final class PlaybackBridge {
    enum Command: Decodable, Sendable {
        case play, pause, next, previous
        case seek(seconds: Double)
    }

    private let feeds: [EventFeed]
    private var session: Session?
    private var view: PlaybackView?
    private var film: (item: ItemID, media: BrowserFilm, server: RangeServer)?
    /// The current item, if nobody shares it.
    private var unshared: ItemID?
    /// Withdraws the name of the guest who acted last.
    private var attribution: Task<Void, any Error>?

    init(feeds: [EventFeed]) { self.feeds = feeds }

    /// Takes part in a film's room for as long as somebody has a player, until the task is cancelled.
    func run(in film: Room) async {
        repeat {
            _ = await followViewers(in: film)
        } while (try? await Task.sleep(for: .milliseconds(200))) != nil
    }

    /// Takes part in each film that the members of a lasting room watch, with a further node.
    func visitFilms(of room: Room, as configuration: NodeConfiguration) async {
        repeat {
            guard await hasViewers(room), let node = try? await Node.start(configuration) else {
                continue
            }
            let lobby: FilmLobby? = try? await FilmLobby(in: room)
            let film: Room? = try? await lobby?.enter(with: node)
            await lobby?.leave()
            // The first viewer opens its player only after it has created the room.
            for _ in 0..<50 {
                guard let film, await !followViewers(in: film),
                    (try? await Task.sleep(for: .milliseconds(200))) != nil
                else { break }
            }
            await node.stop()
        } while (try? await Task.sleep(for: .milliseconds(200))) != nil
    }

    private func hasViewers(_ room: Room) async -> Bool {
        for session in await room.sessions
        where await room.node.read({ $0.stay.summary.activity(of: session.id) })
            == "huddle.\(SharedFilms.sessionName)"
        {
            if await firstViewer(in: session) != nil { return true }
        }
        return false
    }

    /// Returns when the last viewer has gone, or `false` at once if there is none.
    private func followViewers(in film: Room) async -> Bool {
        guard await hasViewers(film),
            let sharing = try? await FileSharing(SharedFilms.sessionName, in: film)
        else { return false }
        await follow(sharing)
        return true
    }

    func media(_ id: String) throws(HTTPError) -> BrowserFilm {
        guard let media = film?.media, media.id == id else {
            throw HTTPError(404, "that film is over")
        }
        return media
    }

    /// Carries out the command of a guest, or of the host for `nil`.
    func perform(_ command: Command, by guest: String?) async throws {
        guard let view, let session, let timeline = view.timeline,
            let clock = session.playback.clock
        else { throw HTTPError(409, "nothing is playing") }
        let (action, intent): (PlaybackRules.Action, PlaybackOperation.Intent)
        switch command {
        case .play:
            (action, intent) = (.playPause, .play(rate: nil, firstFrame: 0, isImmediate: false))
        case .pause:
            let position: Int64 = timeline.position(at: clock.session(at: SystemClock.now()))
            (action, intent) = (.playPause, .pause(itemTime: position, snaps: true))
        case .seek(let seconds):
            let target: Double = min(
                max(seconds * 1e9, 0),
                Double(duration > 0 ? duration : 1 << 56)
            )
            (action, intent) = (
                .seek, .seek(itemTime: Int64(target), firstFrame: 0, isImmediate: false)
            )
        case .next, .previous:
            let step: Int = if case .next = command { 1 } else { -1 }
            guard let entry = entry(step) else { throw HTTPError(409, "the playlist ends there") }
            action = .item
            intent = .item(
                entry.item,
                card: ItemCard(),
                entry: entry.id,
                startAt: 0,
                isForAll: true
            )
        }
        guard !view.state.rules.leadOnly.contains(action) else {
            throw HTTPError(403, "only the host controls playback")
        }
        let actions: GuestActions = GuestActions(in: session)
        attribution?.cancel()
        attribution = Task {
            try await Task.sleep(for: .seconds(2))
            await actions.announce("")
        }
        await actions.announce(guest)
        try await session.playback.submit(intent, basedOn: view.position)
    }

    /// The playlist's entry after or before the current one.
    private func entry(_ step: Int) -> PlaylistEntry? {
        guard let state = view?.state,
            let index = state.playlist.firstIndex(where: { $0.id == state.currentEntry }),
            state.playlist.indices.contains(index + step)
        else { return nil }
        return state.playlist[index + step]
    }

    private var duration: Int64 {
        let seats: [PlaybackSeat] = view?.state.seats ?? []
        return min(
            seats.filter { $0.item == view?.state.current }.map(\.card.duration).max() ?? 0,
            1 << 56
        )
    }

    private func firstViewer(in session: Session) async -> ParticipantID? {
        await session.participants.first { $0.isPresent && $0.profile.device != .server }?
            .participantID
    }

    private func follow(_ sharing: FileSharing) async {
        let (session, films): (Session, SharedFilms) = (sharing.session, SharedFilms(sharing))
        self.session = session
        let reader: Task<Void, Never> = Task {
            for await view in await session.playback.views() {
                self.view = view
                publish()
                await report(view, to: session.playback)
            }
        }
        // The clock is slewed continuously, so the timeline is published again at intervals.
        while let viewer = await firstViewer(in: session), await session.localParticipant != nil {
            // An inherited lead would leave nobody in control.
            if await session.lead?.node == session.node.id {
                try? await session.giveLead(to: viewer)
            }
            await open(view?.state.current, from: films)
            publish()
            if let view { await report(view, to: session.playback) }
            guard (try? await Task.sleep(for: .milliseconds(250))) != nil else { break }
        }
        reader.cancel()
        await reader.value
        await open(nil, from: films)
        await films.closeStreams()
        (self.session, view) = (nil, nil)
        publish()
        // A viewer that stays behind would make the next host adopt the old playlist.
        if !Task.isCancelled { try? await session.leave() }
    }

    private func open(_ item: ItemID?, from films: SharedFilms) async {
        if film?.item != item { film.take()?.media.stop() }
        guard film == nil, let item else { return }
        if let shared = await films.film(for: item), let streams = try? await films.stream(shared),
            let server = try? RangeServer(streams)
        {
            film = (item, BrowserFilm(streams, url: server.urls[0]), server)
        }
        unshared = film == nil ? item : nil
    }

    /// Brings this viewer's entry in the session up to date.
    private func report(_ view: PlaybackView, to port: PlaybackPort) async {
        guard let item = view.state.current, let timeline = view.state.timeline(of: item) else {
            return
        }
        let intent: PlaybackOperation.Intent
        if let seat = view.state.seat(of: view.participant), seat.item == item {
            let isPlayable: Bool =
                unshared != item && (film?.item != item || film?.media.isUnplayable == false)
            if isPlayable != (seat.impossibility == nil) {
                intent =
                    isPlayable
                    ? .resume(token: 0, proposing: nil)
                    : .suspend(
                        PlaybackSuspension(token: 0, reason: .coordinatedPlaybackNotPossible)
                    )
            } else {
                guard seat.ready < timeline.revision else { return }
                intent = .ready(revision: timeline.revision)
            }
        } else {
            intent = .item(item, card: ItemCard(), entry: nil, startAt: 0, isForAll: false)
        }
        // A refusal means that the view is outdated, and a newer one follows.
        try? await port.submit(intent, basedOn: view.position)
    }

    private func publish() {
        var state: JSON = .null
        if let view, let item = view.state.current, let timeline = view.state.timeline(of: item),
            let clock = session?.playback.clock
        {
            let anchor: Instant = max(SystemClock.now(), clock.local(at: timeline.at))
            let isRunning: Bool = timeline.phase == .running
            let isPaused: Bool = [.paused(snaps: true), .paused(snaps: false), .ended].contains(
                timeline.phase
            )
            state = .record([
                "title": .string(view.state.playlist.first { $0.item == item }?.card.title ?? ""),
                "media": film?.item == item ? film?.media.describe() : nil,
                "isShared": .bool(unshared != item),
                "phase": isRunning ? "running" : isPaused ? "paused" : "waiting",
                "position": .number(Double(timeline.position(at: clock.session(at: anchor))) / 1e9),
                "at": .number(isRunning ? Double(anchor.nanoseconds) / 1e6 : 0),
                "rate": .number(Double(timeline.rate) / 1e6),
                "duration": .number(Double(duration) / 1e9),
                "mayPlay": .bool(!view.state.rules.leadOnly.contains(.playPause)),
                "maySeek": .bool(!view.state.rules.leadOnly.contains(.seek)),
                "mayChange": .bool(!view.state.rules.leadOnly.contains(.item)),
                "hasPrevious": .bool(entry(-1) != nil), "hasNext": .bool(entry(1) != nil),
            ])
        }
        for feed in feeds { feed.publish("film", state) }
    }
}
