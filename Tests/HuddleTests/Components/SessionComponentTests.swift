import MeshConsensus
import MeshContent
import MeshEngine
import MeshMessaging
import MeshMessaging
import MeshNet
import MeshPlayback
import MeshSession
import MeshStore
import MeshWire
import Testing

@testable import Huddle

@MainActor
@Suite("The components of a session, on a fake port", .timeLimit(.minutes(1)))
struct SessionComponentTests {
    private let node: FakeNode
    private let hub: SessionHub
    private var id: SessionID { hub.context.id }

    init() async throws { (node, hub) = try await FakeNode.playing() }

    @Test("a participation's events end with it, and the session's changes go on")
    func participants() async throws {
        let events = hub.participants.subscribeToEvents()
        let lists = hub.participants.subscribeToLists()
        try await node.stay.sessions.leave(id)
        #expect(await events.remaining.last == .invalidated(.left))
        #expect(lists.drain().map(\.count) == [1])
        try await node.stay.sessions.join(id)
        #expect(lists.drain().map(\.count) == [2])
    }

    @Test("the readers of a session that has ended finish at once") func lateReaders() async throws
    {
        try await node.stay.sessions.end(id)
        let hub = node.stay.hubs[id]
        #expect(
            await hub.values.watch(prefix: "", replays: true, initialLimit: 0).changes.remaining
                .isEmpty
        )
        #expect(await hub.log.subscribe().remaining.isEmpty)
        #expect(await hub.host.subscribe().remaining.isEmpty)
        #expect(await hub.machine.subscribe().remaining.isEmpty)
        #expect(await hub.journal.subscribeToLists().remaining.isEmpty)
        #expect(await hub.playback.subscribe().remaining.isEmpty)
        #expect(await hub.latest.subscribe(to: "x").remaining.isEmpty)
        #expect(await hub.inbox.queue(Channel("x")).subscribe().remaining.isEmpty)
    }

    @Test("only a messenger's queue ends with a participation") func inbox() async throws {
        let queues = [Channel("x"), Channel(kind: .messenger)].map { hub.inbox.queue($0) }
        #expect(node.port.sends.isOpen(hub.context.sendKey))
        try await node.stay.sessions.leave(id)
        #expect(queues.map { $0.update(\.isFinished) } == [false, true])
        #expect(!node.port.sends.isOpen(hub.context.sendKey))
    }

    @Test("writes with and without a task take the same way") func values() async throws {
        let watch = hub.values.watch(prefix: "a", replays: false, initialLimit: 0)
        let first = try await hub.values.write(.put(key: "a", value: [1]), isFinal: nil)
        let (results, continuation) = AsyncStream.makeStream(of: Result<Revision, ValueError>.self)
        let stale = RoomCommand.compareAndSet(key: "a", expected: .absent, value: [2])
        try hub.values.beginWrite(stale, isFinal: nil) { continuation.yield($0) }
        #expect(await results.first { @Sendable _ in true } == .failure(.conflict(current: first)))
        #expect(watch.changes.drain().map(\.value?.bytes) == [[1]])
    }

    @Test("an entry that the room refuses is rolled back") func log() async throws {
        let changes = hub.log.subscribe()
        let entry = try await hub.log.append([1], mergeable: false)
        node.port.respond = { _ in .completed(0, .failure(.refused(.suspended(have: 1, need: 2)))) }
        await #expect(throws: HuddleError.self) { try await hub.log.append([2], mergeable: false) }
        let seen = changes.drain()
        #expect(seen.prefix(2) == [.pending(entry.id, payload: [1]), .confirmed(entry)])
        guard case .pending(let refused, _) = seen[2] else { throw CancellationError() }
        #expect(seen.dropFirst(3) == [.rolledBack([refused])])
    }

    @Test("the reason for a refused move is safe to print") func moves() async throws {
        node.port.respond = { _ in .messaging(.moveAnswered(0, .failure(.refused("n\u{1b}o")))) }
        await #expect(throws: ArbiterError.refused("no")) {
            try await hub.moves.propose([1], within: .seconds(1))
        }
    }

    @Test("a replica is not woken by a write of a value") func machine() async throws {
        let views = hub.machine.subscribe()
        try await hub.context.submit(.put(key: "a", value: [1]))
        _ = views.drain()
        try await hub.context.submit(.put(key: "a", value: [2]))
        #expect(views.drain().isEmpty)
        node.install(isPrimary: false)
        #expect(views.drain().map(\.isPrimary) == [false])
    }

    @Test("a change of the host is reported once") func host() async throws {
        let changes = hub.host.subscribe()
        let peer = try #require(hub.context.state?.participant(of: FakePort.peer))
        try await hub.context.submit(.giveLead(to: peer.id))
        try await hub.context.submit(.put(key: "a", value: [1]))
        #expect(changes.drain().map(\.isLocal) == [true, false])
    }

    @Test("a hosted state takes no update until the wait for the others' copies is over")
    func hostedState() async throws {
        node.port.respond = { command in
            guard case .messaging(.setLatest(let request, _, _, _)) = command else {
                return node.port.commit(command)
            }
            return .messaging(.finished(request, SendReport()))
        }
        let copy = try await hub.hosted.open("world", initial: [1])
        #expect(!copy.contents.isWritable)
        await node.port.waitFor {
            if case .messaging(.setLatest(_, _, _, let value)) = $0 {
                !value.isEmpty
            } else {
                false
            }
        }
        hub.hosted.receive([0xff], named: "\u{1}world", from: .zero)
        #expect(copy.write([2], after: 0, now: .zero) && !copy.write([3], after: 0, now: .zero))
        try await node.stay.sessions.leave(id)
        #expect(!copy.write([3], after: 1, now: .zero) && copy.contents.version.payload == [2])
    }

    @Test("a reader of a latest value begins with the present ones") func latest() throws {
        let peer = try #require(hub.context.state?.participant(of: FakePort.peer))
        node.port.latestValues[peer.id] = [1]
        let changes = hub.latest.subscribe(to: "x")
        hub.latest.receive([2], named: "x", from: peer)
        hub.latest.receive([3], named: "y", from: peer)
        #expect(changes.drain().map(\.value) == [[1], [2]])
    }

    @Test("a request for the state gets what the provider returns") func state() async {
        hub.state.setProvider { [7] }
        hub.state.provide(at: .zero)
        await node.port.waitFor { if case .messaging = $0 { true } else { false } }
        guard case .messaging(.provideState(_, _, .bytes(let bytes)))? = node.port.commands.last
        else {
            Issue.record("no state was provided")
            return
        }
        #expect(bytes == [7])
    }

    @Test("an attachment is pinned until the journal lists it") func journal() async throws {
        let lists = hub.journal.subscribeToLists()
        let reporter = TransferReporter(clock: try .init())
        let added = try await hub.journal.add(
            .bytes([1, 2, 3]),
            name: "a",
            type: "",
            metadata: [],
            reporter: reporter
        )
        #expect(lists.drain().map { $0.map(\.id) } == [[], [added.id]])
        #expect(node.services.contents.files[added.content] != nil)
        guard case .attachment(.unpin(let content))? = node.port.commands.last else {
            throw CancellationError()
        }
        #expect(content == added.content)
    }

    @Test("streams of one content share a cache, which the last one frees") func streams() throws {
        let contents = node.services.contents
        let shape = try #require(ContentShape(size: 10))
        let caches = try (0..<2).map { _ in try StreamCache(shape: shape, capacity: 4, in: "") }
        let used = caches.map { contents.openStream(of: .zero, cache: $0, readAhead: 1) }
        #expect(used.allSatisfy { $0 as? StreamCache === caches[0] })
        let before = node.port.commands.count
        contents.closeStream(of: .zero, in: used[0])
        #expect(node.port.commands.count == before)
        contents.closeStream(of: .zero, in: used[1])
        #expect(node.port.commands.count == before + 1)
    }

    @Test("a player sees who is present") func playback() {
        let views = hub.playback.subscribe()
        #expect(views.drain().map(\.present.count) == [2])
        node.port.apply(.leave, to: id, by: FakePort.peer)
        #expect(views.drain().map(\.present.count) == [1])
    }
}
