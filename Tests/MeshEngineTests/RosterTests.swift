import MeshCrypto
import MeshWire
import TestSupport
import Testing

@testable import MeshEngine

@Suite("The roster")
struct RosterTests {
    private let keys = (0..<80).map { Identity(seed: [UInt8](repeating: $0, count: 32).raw) }

    /// A room of key 0, which has admitted keys 1 and 2.
    private func room(isOpen: Bool = false) -> Roster {
        var secrets = SeededSecrets(seed: 1)
        var roster = Roster(
            secret: RoomSecret(from: &secrets),
            founder: isOpen ? nil : keys[0].nodeID
        )
        for key in keys.prefix(3) { roster.admit(key.nodeID, as: .member, by: keys[0]) }
        return roster
    }

    private func members(_ roster: Roster) -> [Int] {
        keys.indices.filter { roster.members.contains(keys[$0].nodeID) }
    }

    private func remove(_ index: Int, by author: Int, in roster: inout Roster) {
        roster.merge(roster.removal(of: keys[index].nodeID, by: keys[author].nodeID))
    }

    @Test("a stranger cannot certify itself or forge a member's signature")
    func stranger() {
        var roster = room()
        #expect(roster.admit(keys[5].nodeID, as: .member, by: keys[5]) == nil)
        var copy = roster
        var certificate = copy.admit(keys[5].nodeID, as: .member, by: keys[1])
        certificate?.sign(as: keys[5], room: roster.secret.room)
        roster.merge(roster.update(with: [certificate].compactMap(\.self)))
        #expect(members(roster) == [0, 1, 2])
    }

    @Test("a removal takes programs and later admissions with it, but not earlier guests")
    func removal() {
        var roster = room()
        roster.admit(keys[3].nodeID, as: .member, by: keys[1])
        roster.admit(keys[4].nodeID, as: .program, by: keys[1])
        roster.admit(keys[5].nodeID, as: .guest, by: keys[4])
        var unaware = roster
        remove(1, by: 0, in: &roster)
        unaware.admit(keys[6].nodeID, as: .member, by: keys[1])
        unaware.admit(keys[7].nodeID, as: .member, by: keys[6])
        unaware.admit(keys[8].nodeID, as: .member, by: keys[3])
        unaware.admit(keys[9].nodeID, as: .guest, by: keys[4])
        roster.merge(unaware)
        #expect(members(roster) == [0, 2, 3, 5, 8])
    }

    @Test("a departure ends a membership, but not that of earlier guests or a later admission")
    func departure() {
        var roster = room()
        roster.admit(keys[3].nodeID, as: .member, by: keys[1])
        var unaware = roster
        #expect(roster.resign(keys[1]).count == 1)
        #expect(members(roster) == [0, 2, 3] && roster.revoked.isEmpty)
        unaware.admit(keys[1].nodeID, as: .member, by: keys[2], renews: true)
        roster.merge(unaware)
        #expect(members(roster) == [0, 1, 2, 3])
    }

    @Test("an admission holds however many departures its issuer has missed", arguments: 1...3)
    func missedDepartures(count: Int) {
        var (roster, unaware) = (room(), room())
        for _ in 0..<count {
            roster.admit(keys[1].nodeID, as: .member, by: keys[0], renews: true)
            _ = roster.resign(keys[1])
        }
        #expect(members(roster) == [0, 2])
        unaware.admit(keys[1].nodeID, as: .member, by: keys[2], renews: true)
        roster.merge(unaware)
        #expect(members(roster) == [0, 1, 2])
    }

    @Test("an issuer that was restored from a backup does not repeat an admission that has ended")
    func restoredIssuer() {
        var (roster, restored) = (room(), room())
        roster.admit(keys[3].nodeID, as: .member, by: keys[0], salt: 1)
        _ = roster.resign(keys[3])
        restored.admit(keys[3].nodeID, as: .member, by: keys[0], salt: 2)
        roster.merge(restored)
        #expect(members(roster) == [0, 1, 2, 3])
    }

    @Test("a chain of introductions admits a key whose inviters were all unknown")
    func introduction() {
        var (roster, unaware) = (room(), room())
        for guest in 3...5 { roster.admit(keys[guest].nodeID, as: .member, by: keys[guest - 1]) }
        let accepted = roster.chain(of: keys[5].nodeID).map { unaware.accept(introduction: $0) }
        #expect(accepted == [false, false, true, true, true])
        #expect(unaware.digest == roster.digest)
    }

    @Test("a key that has left or was removed can introduce nobody", arguments: [false, true])
    func formerIssuer(isRemoved: Bool) throws {
        var (roster, kept) = (room(), room())
        if isRemoved { remove(1, by: 0, in: &roster) } else { _ = roster.resign(keys[1]) }
        let digest = roster.digest
        for subject in [3, 1] {
            let issued = kept.admit(keys[subject].nodeID, as: .member, by: keys[1], renews: true)
            let isAccepted = roster.accept(introduction: try #require(issued))
            #expect(!isAccepted && roster.digest == digest)
        }
    }

    @Test("a refusal names the guests of a removed member, and their guests")
    func voidChain() {
        var (roster, cutOff, void) = (room(), room(), VoidCertificates())
        remove(2, by: 0, in: &roster)
        for guest in 3...4 { cutOff.admit(keys[guest].nodeID, as: .member, by: keys[guest - 1]) }
        let chain = cutOff.chain(of: keys[4].nodeID)
        let inserted = (chain + chain).map { void.insert($0, voidedBy: roster) }
        #expect(inserted == [false, false, true, true, false, false, false, false])
        #expect(Set(void.revocations(with: roster).keys) == Set(keys[2...4].map(\.nodeID)))

        roster.admit(keys[3].nodeID, as: .member, by: keys[0])
        #expect(void.revocations(with: roster)[keys[3].nodeID] == nil)
    }

    @Test("a removed member cannot get members refused, or fill the memory")
    func voidLimits() throws {
        var (roster, cutOff, void) = (room(), room(), VoidCertificates())
        remove(2, by: 0, in: &roster)
        for key in keys {
            let issued = cutOff.admit(key.nodeID, as: .member, by: keys[2], renews: true)
            _ = void.insert(try #require(issued), voidedBy: roster)
            #expect(roster.members.isDisjoint(with: void.revocations(with: roster).keys))
        }
        #expect(void.revocations(with: roster).count == VoidCertificates.limit + 1)
    }

    @Test("only an authentic certificate that a removal revokes counts as void")
    func notVoid() throws {
        var (roster, copy, void) = (room(), room(), VoidCertificates())
        _ = roster.resign(keys[1])
        remove(2, by: 0, in: &roster)
        let ofDeparted = copy.admit(keys[3].nodeID, as: .member, by: keys[1])
        var forged = copy.admit(keys[4].nodeID, as: .member, by: keys[2])
        forged?.sign(as: keys[4], room: roster.secret.room)
        for certificate in [ofDeparted, forged] {
            let isVoid = void.insert(try #require(certificate), voidedBy: roster)
            #expect(!isVoid)
        }
    }

    @Test("an introduction with a forged signature changes nothing")
    func forgedIntroduction() throws {
        var (roster, copy) = (room(), room())
        let issued = copy.admit(keys[3].nodeID, as: .member, by: keys[1])
        var forged = try #require(issued)
        forged.sign(as: keys[3], room: roster.secret.room)
        let isAccepted = roster.accept(introduction: forged)
        #expect(!isAccepted && roster.digest == room().digest)
    }

    @Test("nobody can announce another member's departure")
    func forgedDeparture() {
        var roster = room()
        roster.admit(keys[1].nodeID, as: .departure, by: keys[0], renews: true)
        #expect(members(roster) == [0, 1, 2])
    }

    @Test("an old copy's departure does not end an admission made after it was forgotten")
    func forgottenDeparture() {
        var (roster, old) = (room(), room())
        for guest in keys[3..<73] {
            roster.admit(guest.nodeID, as: .member, by: keys[0])
            _ = roster.resign(guest)
            if guest.nodeID == keys[3].nodeID { old = roster }
            roster.prune(keeping: [])
        }
        #expect(roster.admit(keys[3].nodeID, as: .member, by: keys[0])?.serial == 1)
        roster.merge(old)
        #expect(members(roster) == [0, 1, 2, 3])
    }

    @Test("members can come and go more often than the roster has room for certificates")
    func turnover() {
        var roster = room()
        for round in 0..<RosterUpdate.limit / 2 + 10 {
            let guest = keys[3 + round % 70]
            #expect(roster.admit(guest.nodeID, as: .member, by: keys[0]) != nil)
            _ = roster.resign(guest)
            roster.prune(keeping: [])
        }
        #expect(members(roster) == [0, 1, 2])
        #expect(roster.serials.count == 3 + 64)
    }

    @Test("copies that fill up apart still merge, and a member can leave a full roster")
    func full() {
        var (left, right) = (room(), room())
        while left.admit(keys[3].nodeID, as: .member, by: keys[0], renews: true) != nil {}
        #expect(left.admit(keys[5].nodeID, as: .member, by: keys[0]) == nil)
        right.admit(keys[4].nodeID, as: .member, by: keys[1])
        _ = left.resign(keys[2])
        left.merge(right)
        right.merge(left)
        #expect(members(left) == [0, 1, 3, 4])
        #expect(left.digest == right.digest)
    }

    @Test("only an admission that knows of the removal brings a key back")
    func readmission() {
        var (roster, unaware) = (room(), room())
        remove(1, by: 0, in: &roster)
        unaware.admit(keys[1].nodeID, as: .member, by: keys[2], renews: true)
        roster.merge(unaware)
        #expect(members(roster) == [0, 2])
        #expect(roster.admit(keys[1].nodeID, as: .member, by: keys[1]) == nil)
        roster.admit(keys[1].nodeID, as: .member, by: keys[2])
        #expect(members(roster) == [0, 1, 2])
        remove(1, by: 2, in: &roster)
        #expect(members(roster) == [0, 2])
    }

    @Test("a removed founder cannot certify itself again, but can be invited")
    func removedFounder() {
        var roster = room()
        remove(0, by: 1, in: &roster)
        #expect(roster.admit(keys[0].nodeID, as: .member, by: keys[0]) == nil)
        #expect(members(roster) == [1, 2])
        roster.admit(keys[0].nodeID, as: .member, by: keys[2])
        #expect(members(roster) == [0, 1, 2])
    }

    @Test("the first removal closes an open roster")
    func open() {
        var roster = room(isOpen: true)
        roster.admit(keys[3].nodeID, as: .member, by: keys[3])
        var unaware = roster
        remove(1, by: 0, in: &roster)
        unaware.admit(keys[4].nodeID, as: .member, by: keys[4])
        #expect(members(unaware) == [0, 1, 2, 3, 4])
        unaware.merge(roster)
        #expect(members(unaware) == [0, 2, 3] && !unaware.isOpen)
    }

    @Test("old temporary keys are forgotten, unless they are in use")
    func pruning() {
        var roster = room()
        for key in keys[3...] { roster.admit(key.nodeID, as: .program, by: keys[0]) }
        roster.prune(keeping: [keys[4].nodeID])
        #expect(members(roster) == [0, 1, 2, 4] + Array(16..<80))
    }

    @Test("copies that changed apart merge to the same roster in any order", arguments: 1...20)
    func convergence(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var secrets = SeededSecrets(seed: seed)
        var copies = [room(), room(), room()]
        for _ in 0..<30 {
            let (side, other) = (Int(random.next() % 3), Int(random.next() % 3))
            let (actor, subject) = (Int(random.next() % 6), Int(random.next() % 8))
            switch random.next() % 6 {
            case 0: remove(subject, by: actor, in: &copies[side])
            case 1: copies[side].merge(copies[other])
            default: copies[side].admit(keys[subject].nodeID, as: .member, by: keys[actor])
            }
            copies[side].rotateIfDue(using: &secrets)
        }
        let merged = try [[0, 1, 2], [2, 0, 1], [1, 2, 0]].map { order in
            var roster = try Roster(decoding: copies[order[0]].encoded)
            for index in order { roster.merge(copies[index]) }
            return roster
        }
        #expect(Set(merged.map(\.digest)).count == 1 && Set(merged.map(\.members)).count == 1)
    }

    @Test("a damaged update admits nobody")
    func damaged() {
        var roster = room()
        remove(1, by: 0, in: &roster)
        var random = SeededGenerator(seed: 1)
        for _ in 0..<2000 {
            var (bytes, copy) = (roster.encoded, roster)
            mutate(&bytes, using: &random)
            if let update = try? RosterUpdate(decoding: bytes.raw) { copy.merge(update) }
            #expect(copy.members.isSubset(of: roster.members))
        }
    }
}
