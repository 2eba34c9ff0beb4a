import Huddle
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
        case play, pause
        case seek(seconds: Double)
    }

    private let spool: FileSpool
    private let feeds: [EventFeed]
    private var session: Session?
    private var view: PlaybackView?
    private var film: (item: ItemID, media: BrowserFilm)?
    /// The current item, if nobody shares it.
    private var unshared: ItemID?

    init(spool: FileSpool, feeds: [EventFeed]) { (self.spool, self.feeds) = (spool, feeds) }

    /// Takes part for as long as somebody has a player, until the task is cancelled.
    func run(in room: Room) async {
        repeat {
            for session in await room.sessions
            where await room.node.activity(of: session.id) == "huddle.\(SharedFilms.sessionName)" {
                guard await firstViewer(in: session) != nil,
                    let sharing = try? await FileSharing(SharedFilms.sessionName, in: room)
                else { continue }
                await follow(sharing)
            }
        } while (try? await Task.sleep(for: .milliseconds(200))) != nil
    }

    func resource(_ path: String, ofFilm id: String) throws(HTTPError) -> BrowserFilm.Resource {
        guard let media = film?.media, media.id == id else {
            throw HTTPError(404, "that film is over")
        }
        return try media.resource(path)
    }

    func perform(_ command: Command) async throws {
        guard let view, let port = session?.playback, let timeline = view.timeline,
            let clock = port.clock
        else { throw HTTPError(409, "nothing is playing") }
        var (action, intent): (PlaybackRules.Action, PlaybackOperation.Intent) =
            (.playPause, .play(rate: nil, firstFrame: 0, isImmediate: false))
        if case .pause = command {
            intent = .pause(
                itemTime: timeline.position(at: clock.session(at: SystemClock.now())),
                snaps: true
            )
        } else if case .seek(let seconds) = command {
            let target: Double = min(
                max(seconds * 1e9, 0),
                Double(duration > 0 ? duration : 1 << 56)
            )
            (action, intent) = (
                .seek, .seek(itemTime: Int64(target), firstFrame: 0, isImmediate: false)
            )
        }
        guard !view.state.rules.leadOnly.contains(action) else {
            throw HTTPError(403, "only the host controls playback")
        }
        try await port.submit(intent, basedOn: view.position)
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
        (self.session, view) = (nil, nil)
        publish()
        // A viewer that stays behind would make the next host adopt the old playlist.
        if !Task.isCancelled { try? await session.leave() }
    }

    private func open(_ item: ItemID?, from films: SharedFilms) async {
        if film?.item != item { await film.take()?.media.stop() }
        guard film == nil, let item else { return }
        if let shared = await films.film(for: item),
            let media = try? await BrowserFilm(films.stream(shared), spool: spool)
        {
            film = (item, media)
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
            ])
        }
        for feed in feeds { feed.publish("film", state) }
    }
}
