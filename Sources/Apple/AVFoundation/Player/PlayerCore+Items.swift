import Foundation
import Huddle
import HuddleMedia
import MeshPlayback
import MeshStore
import MeshTimeline
import MeshWire
import Synchronization

// What is on, and what the others call it.
extension PlayerCore {
    func replace(with item: AVPlayerItem?) {
        changeQueue { queue in
            if !queue.isEmpty { queue.removeFirst() }
            if let item { queue.insert(item, at: 0) }
        }
    }

    /// Changes what is on or comes; if the first is another one then, the player goes on with that.
    func changeQueue(_ change: (inout [AVPlayerItem]) -> Void) {
        let (isOther, item) = state.withLock { state in
            let old = state.queue.first
            change(&state.queue)
            let item = state.queue.first
            guard item !== old else { return (false, item) }
            (state.seek, state.load, state.real) = (nil, nil, PlayerState())
            return (true, item)
        }
        guard isOther else { return }
        item?.state.withLock { $0.core = self }
        refresh()
        request { await $0.open(item) }
    }

    private func open(_ item: AVPlayerItem?) async {
        // Of several in a row the last one counts.
        guard self.item === item else { return }
        guard let item else {
            state.withLock(\.host)?.unload()
            return
        }
        do throws(PlayerError) {
            let (host, isNew) = try makeHost()
            let source = try PlayerSource(item.asset.address)
            let (name, card) = await identify(item)
            let rate = rate
            let isAlone = link.coordinator.view == nil
            await host.open(source, name, card, standing(rate, at: 0))
            let real = host.current
            state.withLock { if $0.queue.first === item { $0.load = real.loadCount } }
            refresh(real)
            if isNew { turn() }
            // Together, what others do with the item counts more than that this player ran.
            if isAlone, let rate = Timeline.rate(rate) { host.play(rate: rate) }
        } catch {
            complain("\(error)")
            state.withLock { $0.real.stage = .failed(error) }
            refresh()
        }
    }

    private func makeHost() throws(PlayerError) -> (PlayerHost, isNew: Bool) {
        if let host = state.withLock(\.host) { return (host, false) }
        let isQuiet = ProcessInfo.processInfo.environment["HUDDLE_PLAYER"] == "headless"
        var options = PlayerOptions()
        options.isHeadless = isQuiet || !PlayerOptions.hasDesktop
        let host = try PlayerHost(options: options, link: link)
        state.withLock { $0.host = host }
        Task { [weak self, events = host.events] in
            for await event in events { self?.hear(event) }
        }
        return (host, true)
    }

    // MARK: Names

    /// What the others call an item, and what they are told of this copy.
    private func identify(_ item: AVPlayerItem) async -> (ItemID, ItemCard) {
        let url = item.asset.address
        let coordinator = player?.playbackCoordinator
        let given = coordinator.flatMap {
            $0.delegate?.playbackCoordinator($0, identifierFor: item)
        }
        if let given, !given.isEmpty {
            if let name = ItemID(given) { return (name, ItemCard()) }
            complain("an item identifier must be 1 to 1024 bytes long, not \(given.utf8.count)")
        }
        if url.isFileURL, let port = state.withLock(\.port) {
            // What cannot be read cannot be played, which the player says.
            if let file = try? await MediaItem(file: FilePath(url.path), in: port) {
                return (file.id, file.card)
            }
        }
        let redacted = RedactedURL(url.absoluteString)
        // A query can both select the item and hold a token, so such a URL is shared as a hash.
        if redacted.resource != redacted.text, let port = state.withLock(\.port),
            let remote = try? await MediaItem(address: redacted.resource, in: port)
        {
            return (remote.id, ItemCard())
        }
        return (ItemID(prefix: redacted.text), ItemCard())
    }

    // MARK: The session

    func connect(to session: Session, isJoined: @escaping @Sendable () -> Bool) {
        state.withLock { $0.port = session.playback }
        link.connect(
            to: session,
            isJoined: isJoined(),
            prepare: { [weak self] in await self?.rename() },
            standing: { [weak self] in self?.standing ?? Coordinator.Standing() }
        )
    }

    /// Calls the item what it is called in the session, before that is read.
    private func rename() async {
        await withCheckedContinuation { continuation in
            // Called also if the request is thrown away with the player.
            let completion = Completion { continuation.resume() }
            request { core in
                if let item = core.item, let host = core.state.withLock(\.host) {
                    let (name, card) = await core.identify(item)
                    await host.rename(to: name, card: card)
                }
                completion.call()
            }
        }
    }

    /// What the player does by itself.
    private var standing: Coordinator.Standing {
        let motion = motion
        return standing(state.withLock(\.rate), at: motion.position)
    }

    private func standing(_ rate: Float, at itemTime: Int64) -> Coordinator.Standing {
        Coordinator.Standing(itemTime: itemTime, rate: Timeline.rate(rate))
    }
}

extension PlayerSource {
    fileprivate init(_ url: URL) throws(PlayerError) {
        if url.isFileURL {
            self.init(file: url.path)
        } else {
            try self.init(address: url.absoluteString)
        }
    }
}

extension ItemID {
    /// The item that is called so, or by as much of it as a name may have.
    fileprivate init(prefix name: String) {
        let bytes = Array((name.isEmpty ? "unnamed" : name).utf8.prefix(Self.byteLimit))
        guard let item = ItemID(bytes) else {
            preconditionFailure("'\(name)' is not a valid item identifier")
        }
        self = item
    }
}
