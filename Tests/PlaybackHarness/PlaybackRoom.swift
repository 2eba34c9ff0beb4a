import MeshMessaging
import MeshConsensus
package import MeshSimulator
import MeshEngine
import MeshPlayback
import MeshSession
package import MeshTimeline
package import MeshWire

/// Some people who watch a film together, each on a machine with a clock and a player of its own, in virtual time.
///
/// The room forms on perfect links; what they are like later is the caller's affair. Nobody looks into a player
/// but ``places`` and ``frames``, the judges.
package final class PlaybackRoom {
    /// Something that was waited for did not happen in time.
    package struct Stuck: Error, Hashable, Sendable {
        package var claim: String
    }

    /// The machines and the links between them.
    package let world: World<PlaybackProcess>
    /// Chance for the caller.
    package var draw: SeededGenerator
    /// Called after each step.
    package var watch: (() -> Void)?
    /// Bytes of attachments that arrived.
    package var transferred: Int {
        world.nodes.reduce(0) { $0 + ($1.process?.engine.attachmentBytes ?? 0) }
    }
    private let seed: UInt64
    private let session: SessionID
    private let traits: ModelPlayer.Traits
    private var record: RoomRecord?
    private var answered: Set<RequestID> = []
    private var lastRequest: RequestID = 0

    /// What they watch.
    package static let film: ItemID = {
        guard let film = ItemID("film") else { preconditionFailure("four bytes are a name") }
        return film
    }()

    /// A room of `count` participants who have the film on, which stands at its beginning.
    package init(
        _ count: Int,
        seed: UInt64,
        traits: ModelPlayer.Traits = ModelPlayer.Traits()
    ) throws(Stuck) {
        self.seed = seed
        self.traits = traits
        world = World(seed: seed)
        draw = SeededGenerator(seed: seed).stream("playback.room")
        session = SessionID((0..<16).map { UInt8(truncatingIfNeeded: seed) &+ $0 }) ?? .zero
        for index in 0..<count {
            let clock = VirtualClock(
                offset: .seconds(1000 * index) + draw.duration(in: .zero ... .seconds(900)),
                driftPartsPerMillion: Int64.random(in: -40...40, using: &draw)
            )
            _ = world.addNode(clock: clock)
            start(index)
        }
        try request { .createRoom($0, name: "room", policy: .majority) }
        try wait("the room's record comes") { record != nil }
        for index in 1..<count { rejoin(index) }
        try wait("all are in the room") { isSettled(count) }
        let blueprint = SessionBlueprint(activity: Activity(identifier: "watch"))
        try request { [session] in
            .submit($0, .startSession(blueprint), session: session, level: .majority)
        }
        for index in 0..<count { try join(index) }
        try wait("all stand ready") {
            world.nodes.allSatisfy { $0.process?.seat.told.isEmpty == false }
        }
    }

    // MARK: Machines

    private func start(_ index: Int) {
        let node = world.nodes[index]
        let life = Life(node: index, incarnation: node.incarnation + 1)
        let engine = EngineProcess(
            life: life,
            seed: seed,
            port: node.address.port,
            clock: node.clock,
            now: node.clock.local(world.time)
        )
        let generator = SeededGenerator(seed: seed)
            .stream("player", UInt64(index) << 32 | UInt64(life.incarnation))
        let player = ModelPlayer(traits, generator: generator)
        take(world.start(PlaybackProcess(engine, player: player), on: index))
    }

    /// Lets a machine's program end without a word.
    package func crash(_ index: Int) { world.crash(index) }

    /// Starts the program on a machine anew, which comes back to the room.
    package func restart(_ index: Int) {
        if world.nodes[index].process != nil { crash(index) }
        start(index)
        rejoin(index)
    }

    private func rejoin(_ index: Int) {
        guard var record else { return }
        record.addresses = world.nodes.filter { $0.index != index }.map(\.address)
        perform(.engine(.resumeRoom(takeRequest(), record)), on: index)
    }

    /// Lets the program on a machine take part and put the film on.
    package func join(_ index: Int) throws(Stuck) {
        try request(on: index) { [session] in
            .submit($0, .join(nonce: $0), session: session, level: .majority)
        }
        perform(.connect(session), on: index)
        perform(.load(Self.film), on: index)
    }

    /// Whether the program on a machine takes part in the session.
    package func isParticipant(_ index: Int) -> Bool {
        guard let engine = world.nodes[index].process?.engine else { return false }
        return engine.room?.session(session)?.participant(of: engine.process) != nil
    }

    /// The machine whose program leads the room.
    package var leader: Int? { world.nodes.first { $0.process?.engine.role == .leader }?.index }

    /// Whether so many programs are in one usable view.
    package func isSettled(_ count: Int) -> Bool {
        let running = world.nodes.compactMap { $0.process?.engine }
        let views = Set(running.map { $0.marks?.view })
        return running.count == count && views.count == 1
            && running.allSatisfy { $0.role == .leader || $0.role == .member }
            && running.first?.room?.members.count == count
    }

    // MARK: Time

    /// Lets a program or its user do something now.
    package func perform(_ command: PlaybackProcess.Command, on index: Int) {
        take(world.perform(command, on: index))
    }

    /// Has one machine send another so many bytes of an attachment, as fast as their link lets it.
    package func transfer(_ byteCount: Int, from sender: Int, to receiver: Int) {
        guard let peer = world.nodes[receiver].process?.engine.process.nodeID else { return }
        let part = [UInt8](repeating: 7, count: 64 << 10)
        for _ in 0..<byteCount / part.count {
            perform(.engine(.backgroundLoad(part, to: peer)), on: sender)
        }
    }

    /// Lets the world go on for a time.
    package func run(_ duration: Duration) {
        let end = world.time + duration
        while let step = world.step(until: end) { take(step) }
    }

    /// Lets the world go on until something is true.
    package func wait(
        _ claim: String,
        within limit: Duration = .seconds(10),
        _ isTrue: () -> Bool
    ) throws(Stuck) {
        let end = world.time + limit
        while !isTrue() {
            guard world.time < end else { throw Stuck(claim: "\(claim); \(diagnosis)") }
            run(.milliseconds(5))
        }
    }

    private func take(_ step: World<PlaybackProcess>.Step) {
        for event in step.events {
            switch event {
            case .roomRecord(let record): self.record = self.record ?? record
            case .completed(let request, _), .joined(let request): answered.insert(request)
            default: break
            }
        }
        watch?()
    }

    private func takeRequest() -> RequestID {
        lastRequest += 1
        return lastRequest
    }

    private func request(
        on index: Int = 0,
        _ command: (RequestID) -> MeshEngine.Command
    ) throws(Stuck) {
        let request = takeRequest()
        perform(.engine(command(request)), on: index)
        try wait("request \(request) is answered") { answered.contains(request) }
    }

    // MARK: What is seen

    /// What the log says of the film, as a machine knows it.
    package func timeline(_ index: Int) -> Timeline? {
        world.nodes[index].process?.engine.room?.session(session)?.playback.timeline(of: Self.film)
    }

    /// What everybody is at, for people who look into a run.
    private var diagnosis: String {
        world.nodes.map { node in
            let state = node.process?.state(now: node.clock.local(world.time)) ?? "down"
            let timeline = timeline(node.index)
            let itemTime = timeline?.itemTime ?? -1
            return "n\(node.index) \(state); \(timeline?.phase as Any) at \(itemTime)"
        }.joined(separator: "\n")
    }

    /// Where each player that runs is in the film, in nanoseconds.
    package var places: [Int64] {
        world.nodes.compactMap { node in
            guard let player = node.process?.seat.player, player.isRunning else { return nil }
            return player.place(at: node.clock.local(world.time))
        }
    }

    /// How far the players that run are apart, in milliseconds; `nil` if fewer than two do.
    package var skew: Double? {
        let places = places
        guard places.count > 1, let first = places.min(), let last = places.max() else {
            return nil
        }
        return Double(last - first) / 1e6
    }

    /// The frame that each player shows.
    package var frames: [Int64] { world.nodes.compactMap { $0.process?.seat.player.frame } }
}
