import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshWire
import Testing

@testable import MeshEngine

private func makeRecord() -> RoomRecord {
    var secrets = SeededSecrets(seed: 1)
    let address = SocketAddress(10, 0, 0, 1, port: 7000)
    return RoomRecord(
        secret: RoomSecret(from: &secrets),
        name: "den",
        addresses: [address],
        policy: .majority
    )
}

@Suite("The lifecycle of a membership")
struct RoomLifecycleTests {
    private func makeLifecycle() -> RoomLifecycle {
        RoomLifecycle(admissionTimeout: .seconds(15), resumeWindow: .seconds(2))
    }

    private func answers(in actions: [RoomLifecycle.Action]) -> [RequestID] {
        actions.compactMap {
            switch $0 {
            case .emit(.joined(let request)), .emit(.joinFailed(let request, _)),
                .emit(.left(let request)), .emit(.invitedBack(let request, _)),
                .reenter(let request, _):
                request
            default: nil
            }
        }
    }

    @Test("in any order of inputs, each request is answered once and each room is closed once")
    func randomInputs() {
        let peer = ProcessID(nodeID: .zero, incarnation: 1, tag: 1)
        let record = makeRecord()
        var random = SeededGenerator(seed: 1)
        var lifecycle = makeLifecycle()
        var asked: [RequestID] = []
        var answered: [RequestID] = []
        var openRooms = 0
        for request: RequestID in 1...20_000 {
            let now = Instant.zero + .seconds(Int64(request))
            let entries: [RoomLifecycle.Input] = [
                .search(request), .create(request), .resume(request), .reenter(request),
            ]
            let others: [RoomLifecycle.Input] = [
                .granted(isStored: random.happens(0.5)), .listed(by: peer, record),
                .listedAsTemporary(record), .connected(peer), .usable, .stalled,
                .timeout(progressAt: random.happens(0.5) ? now : .zero), .failed(.notFound),
                .ended(.evicted, isUnconfirmed: false),
            ]
            let isLeaving = random.happens(0.1)
            if isLeaving || lifecycle.isOutside { asked.append(request) }
            let choices = isLeaving ? [.leave(request)] : lifecycle.isOutside ? entries : others
            let input = choices[Int.random(in: choices.indices, using: &random)]
            let hadRoom = lifecycle.hasRoom
            let actions = lifecycle.handle(input, now: now)
            answered += answers(in: actions)
            if lifecycle.hasRoom, !hadRoom { openRooms += 1 }
            for case .closeRoom in actions { openRooms -= 1 }
            #expect(openRooms == (lifecycle.hasRoom ? 1 : 0))
        }
        for input: RoomLifecycle.Input in [
            .failed(.notFound), .ended(.leaving, isUnconfirmed: false),
        ] {
            answered += answers(in: lifecycle.handle(input, now: .zero))
        }
        #expect(answered.sorted() == asked)
    }

    @Test("the cause of an exit lasts until the next room, which needs a new process")
    func exitCause() {
        var lifecycle = makeLifecycle()
        let isSpentAtFirst = lifecycle.retireProcess()
        for input: RoomLifecycle.Input in [.create(1), .usable, .leave(2)] {
            _ = lifecycle.handle(input, now: .zero)
        }
        lifecycle.noteDismissal(by: .zero)
        _ = lifecycle.handle(.ended(.leaving, isUnconfirmed: true), now: .zero)
        let isSpent = lifecycle.retireProcess()
        #expect(isSpent && !isSpentAtFirst)
        _ = lifecycle.handle(.search(3), now: .zero)
        #expect(lifecycle.exitCause.isUnconfirmed && lifecycle.exitCause.dismissedBy == .zero)
        _ = lifecycle.handle(.granted(isStored: false), now: .zero)
        #expect(!lifecycle.exitCause.isUnconfirmed && lifecycle.exitCause.dismissedBy == nil)
    }
}

@Suite("The rules for stored rooms")
struct StoredRoomTests {
    private let keys = (0..<4).map { Identity(seed: [UInt8](repeating: $0, count: 32).raw) }

    /// A room of key 0, which has admitted keys 1 and 2.
    private func granted() -> RoomRecord {
        var record = makeRecord()
        var roster = Roster(secret: record.secret, founder: keys[0].nodeID)
        for key in keys.prefix(3) { roster.admit(key.nodeID, as: .member, by: keys[0]) }
        record.roster = roster
        return record
    }

    @Test(
        "a node that was out returns with the removals and the level that it knew",
        arguments: [true, false]
    )
    func returning(hasLeft: Bool) throws {
        var record = granted()
        let removal = try #require(record.roster).removal(of: keys[2].nodeID, by: keys[1].nodeID)
        record.roster?.merge(removal)
        var secrets = SeededSecrets(seed: 2)
        let member = StoredRoom(member: record)
        let out = hasLeft ? member.afterLeaving(overwritingWith: &secrets) : member.afterRemoval()
        #expect(out.standing == (hasLeft ? .left : .removed) && out.record.roster == nil)
        #expect(out.record.addresses.isEmpty == hasLeft)
        #expect((out.record.secret.generation != record.secret.generation) == hasLeft)

        let resumed = try out.record(mergedWith: granted())
        #expect(resumed.roster?.revoked == [keys[2].nodeID])
        #expect(resumed.policy == .majority)
    }

    @Test("a room with others rejects a key that it does not list")
    func unknownKey() {
        let room = StoredRoom(member: granted())
        #expect(room.rejects(keys[3].nodeID) && !room.rejects(keys[1].nodeID))
    }
}
