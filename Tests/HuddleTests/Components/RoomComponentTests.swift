import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire
import Testing

@testable import Huddle

@MainActor
@Suite("The components of a node and of its room, on a fake port", .timeLimit(.minutes(1)))
struct RoomComponentTests {
    private let put = RoomCommand.put(key: "k", value: [1])

    @Test("a stay that is over shows no state, and refuses commands") func stayEnds() async throws {
        let (node, hub) = try await FakeNode.playing()
        let old = node.stay
        let updates = old.subscribe()
        node.membership.didReach(.left(.leaving))
        #expect(await updates.remaining == [.left])
        #expect(node.stay !== old && old.context.state == nil && hub.context.isOver)
        #expect(!node.port.sends.isOpen(hub.context.sendKey))
        await #expect(throws: HuddleError.membershipEnded) { try await hub.context.submit(put) }
    }

    @Test("a node enters one room at a time") func oneEntry() async throws {
        let node = try FakeNode()
        let first = Task { _ = try await node.membership.create(named: "a", policy: .majority) }
        await node.port.waitFor { if case .createRoom = $0 { true } else { false } }
        #expect(node.membership.entry == .creating)
        let error = await #expect(throws: HuddleError.self) {
            _ = try await node.membership.create(named: "b", policy: .majority)
        }
        #expect(error?.kind == .alreadyInRoom)
        node.membership.crash()
        await #expect(throws: HuddleError.stopped) { try await first.value }
    }

    @Test("a write that is cancelled in flight may still take effect") func cancelled() async throws
    {
        let (node, hub) = try await FakeNode.playing()
        node.port.respond = { _ in nil }
        let write = Task { _ = try await hub.context.submit(put) }
        await node.port.waitFor { if case .submit(_, put, _, _, _) = $0 { true } else { false } }
        write.cancel()
        let error = await #expect(throws: HuddleError.self) { try await write.value }
        #expect(error?.kind == .cancelled && error?.mayTakeEffect == true)
    }

    @Test("a write carries the fences of its own room only") func fences() async throws {
        let (node, _) = try await FakeNode.playing()
        let own = Fence(room: 7, holder: 1, token: 1)
        let terms = try Fence.$held.withValue([own, Fence(room: 8, holder: 1, token: 1), own]) {
            try node.stay.commands.terms(isFinal: nil)
        }
        #expect(terms.fences == [own])
    }

    @Test("only a write that was sent is in doubt on a side that is not primary")
    func primarySide() throws {
        let primary = try FakeNode().stay.primary
        #expect(!primary.error(for: .refused(.suspended(have: 1, need: 2))).mayTakeEffect)
        #expect(primary.error(for: .refused(.inDoubt)).mayTakeEffect)
        #expect(throws: HuddleError.noRoom) { try primary.adopt() }
    }

    @Test("a node lists the members, and does not remove itself") func members() async throws {
        let (node, _) = try await FakeNode.playing()
        #expect(node.stay.members.all.map(\.isLocal) == [true, false])
        #expect(node.stay.members.all.map(\.isLeader) == [true, false])
        let error = await #expect(throws: HuddleError.self) {
            try await node.stay.members.remove(FakePort.me.nodeID)
        }
        #expect(error?.kind == .refused)
    }

    @Test("a node does not wait for ever for its programs") func dismissal() async throws {
        let node = try FakeNode()
        node.port.connectedPrograms = [FakePort.peer.nodeID]
        await node.stay.members.dismissPrograms()
        #expect(node.port.now - .zero == MemberList.dismissalTimeout)
    }

    @Test("a profile's name is cleaned, and bounded") func profile() throws {
        let profiles = try FakeNode().services.profiles
        try profiles.setOwn(Profile(name: "a\u{1b}da"))
        #expect(throws: HuddleError.self) {
            try profiles.setOwn(Profile(name: String(repeating: "x", count: 65)))
        }
        #expect(profiles.own.name == "ada")
    }

    @Test("an invitation beyond its limits never reaches the engine") func invite() async throws {
        let node = try FakeNode()
        await #expect(throws: HuddleError.self) {
            try await node.services.invites.open(uses: 1001, lifetime: nil)
        }
        #expect(node.port.commands.isEmpty)
    }

    @Test("a node without files has no room to resume") func storedRooms() async throws {
        let node = try FakeNode()
        #expect(try await node.membership.resume(named: nil, at: [], choosing: nil) == nil)
        #expect(node.services.rooms.warnings(isStale: true) == [StoredRooms.staleWarning])
    }

    @Test("a standing session that another node starts first is joined") func race() async throws {
        let (node, _) = try await FakeNode.playing()
        node.port.respond = { [port = node.port] command in
            if case .submit(_, .startSession(let blueprint), let id, _, _) = command {
                port.apply(.startSession(blueprint), to: id, by: FakePort.peer)
            }
            return port.commit(command)
        }
        let id = try await node.stay.sessions.joinStanding("notes")
        #expect(node.stay.hubs[id].context.local != nil)
        #expect(node.stay.hubs[id].participants.info?.isLocallyInitiated == false)
    }

    @Test("a restarted node opens a stored session at once, and its writes wait for the join")
    func restarted() async throws {
        let (node, hub) = try await FakeNode.playing()
        try await hub.context.submit(put)
        try await node.stay.sessions.leave(hub.context.id)
        node.port.isRecovering = true
        let before = node.port.commands.count
        _ = try await node.stay.sessions.open("game")
        #expect(hub.values.table?["k"] != nil && node.port.commands.count == before)
        let write = Task { _ = try await hub.context.submit(put) }
        node.port.isRecovering = false
        try await write.value
        #expect(hub.context.local != nil)
    }

    @Test("a new lobby ends the last one, whose handle cannot close it") func lobby() async throws {
        let (node, _) = try await FakeNode.playing()
        let first = try node.stay.lobby.open(for: "a", named: nil, capacity: 2)
        let second = try node.stay.lobby.open(for: "a", named: nil, capacity: 2)
        #expect(await first.requests.remaining.isEmpty)
        let before = node.port.commands.count
        node.stay.lobby.close(first.id)
        #expect(node.port.commands.count == before)
        node.membership.didReach(.left(.leaving))
        #expect(await second.requests.remaining.isEmpty)
    }

    @Test("a search for lobbies lasts a minute at most") func browser() async throws {
        let port = try FakePort()
        port.respond = { command in
            guard case .lobby(.browse(let request, _, let duration)) = command else { return nil }
            #expect(duration == .seconds(60))
            return .lobby(.found(request, []))
        }
        #expect(await LobbyBrowser(port: port).rooms(for: "a", within: .seconds(1e9)).isEmpty)
    }

    @Test("the log reports a path when it changes, and a copied identity once a minute")
    func eventLog() async throws {
        let (node, _) = try await FakeNode.playing()
        let (events, continuation) = AsyncStream.makeStream(of: LogEvent.self)
        let log = EventLog(
            port: node.port,
            offlineName: { _ in "" },
            handler: { continuation.yield($0) }
        )
        let address = SocketAddress(10, 0, 0, 2, port: 9)
        let changes: [PeerChange] = [
            .connected(address), .connected(address), .replacedLocalNode, .replacedLocalNode,
            .connected(address.with(port: 8)),
        ]
        for change in changes {
            log.record(change, of: FakePort.peer.nodeID, among: node.stay.members)
        }
        var kinds: [LogEvent.Kind] = []
        for await event in events.prefix(3) { kinds.append(event.kind) }
        #expect(kinds == [.path, .duplicateIdentity, .path])
    }

    @Test("an owed end waits for the primary side") func owed() async throws {
        let (node, hub) = try await FakeNode.playing()
        func hasEnd() -> Bool {
            node.port.commands.contains {
                if case .submit(_, .endSession, _, _, _) = $0 { true } else { false }
            }
        }
        node.install(isPrimary: false)
        node.stay.sessions.owe(.endSession(isExpiry: false), to: hub.context.id)
        #expect(!hasEnd())
        node.install(isPrimary: true)
        #expect(hasEnd())
    }

    @Test("only lasting data makes a room worth keeping") func summary() async throws {
        let (node, hub) = try await FakeNode.playing()
        #expect(!node.stay.summary.holdsData)
        try await hub.context.submit(put)
        #expect(node.stay.summary.holdsData)
        #expect(node.stay.summary.listings.map(\.name) == ["game"])
    }

    @Test("a lock is lost with the room") func locks() async throws {
        let (node, hub) = try await FakeNode.playing()
        let status = LockStatus(99)
        _ = try node.stay.locks.request("l", in: hub.context.id, timeout: nil, status: status)
        node.stay.locks.handle(.held(token: 1, until: .zero + .seconds(4)), of: 99)
        #expect(status.end != nil)
        node.membership.didReach(.none)
        #expect(status.end == nil)
    }

    @Test("a clock that the leader does not set times out") func clock() async throws {
        let (node, _) = try await FakeNode.playing()
        let error = await #expect(throws: HuddleError.self) {
            try await node.stay.clock.synchronize()
        }
        #expect(error?.kind == .timedOut && node.port.now - .zero == .seconds(5))
    }

    @Test("a notice reaches the readers of its room and its session") func notices() async throws {
        let (node, hub) = try await FakeNode.playing()
        let sender = try #require(hub.context.state?.participant(of: FakePort.peer))
        let readers = [node.stay.notices.subscribe(), hub.inbox.subscribeToNotices()]
        let subject = Notice.Subject.event(session: hub.context.id, by: sender.id)
        let message = try await node.stay.notices.compose(subject, "paused", to: nil)
        node.stay.notices.receive(message.payloads.array[0], from: sender)
        #expect(readers.map { $0.drain().map(\.text) } == [["paused"], ["paused"]])
    }

    @Test("a broadcast names a member that is not in the shared session yet")
    func publication() async throws {
        let (node, _) = try await FakeNode.playing()
        let (events, continuation) = AsyncStream.makeStream(of: Publication.Event.self)
        let request = node.stay.publisher.send(Publication([[1]], on: "c"), in: .shared) {
            continuation.yield($0)
        }
        node.port.answer(request, with: .messaging(.finished(request, SendReport())))
        guard case .finished(let receipts)? = await events.first(where: { @Sendable _ in true })
        else {
            Issue.record("the publication did not finish")
            return
        }
        #expect(receipts.map(\.node) == [FakePort.peer.nodeID])
        #expect(receipts.map(\.outcome) == [.noSubscriber])
    }
}
