import MeshWire
import Testing

@testable import MeshConsensus

@Suite("The votes of servers, and ranks that last")
struct ReservationTests {
    private func position(_ index: UInt64) -> Position {
        Position(epoch: Epoch(counter: index, proposer: 1), index: index)
    }

    private func member(
        _ node: UInt8,
        isServer: Bool = true,
        store: UInt32 = 1,
        life: UInt64 = 1,
        joined: UInt64? = nil
    ) -> Member {
        let process = ProcessID(
            nodeID: NodeID([node] + [UInt8](repeating: 0, count: 31)) ?? .zero,
            incarnation: ProcessKind.durable(store: store).incarnation(random: life << 32),
            tag: life << 8 | UInt64(node)
        )
        let ability = isServer ? Member.serverAbility : 192
        return Member(process: process, ability: ability, joined: position(joined ?? UInt64(node)))
    }

    private func votes(_ nodes: UInt8...) -> [UInt64] { nodes.map { member($0).process.voter } }

    private func view(_ members: [Member], _ reservations: Reservations = .none) -> View {
        View(
            epoch: position(99).epoch,
            members: members,
            reservations: reservations,
            start: position(99),
            startHash: .zero,
            primary: true
        )
    }

    private func decoded(_ view: View) throws -> View {
        var writer = ByteWriter()
        view.encode(into: &writer)
        let bytes = writer.bytes
        var reader = ByteReader(bytes.raw)
        let read = try View(reading: &reader)
        try reader.finish()
        return read
    }

    @Test("an absent server keeps its vote, and a minority of the servers has no quorum")
    func absence() {
        let two = ServerElection(
            members: [member(1), member(2)],
            former: votes(1, 2, 3),
            retired: []
        )
        #expect(two.absent == votes(3) && two.hasQuorum)
        let laptop = member(4, isServer: false)
        let one = ServerElection(members: [member(1), laptop], former: votes(1, 2, 3), retired: [])
        #expect(one.absent == votes(2, 3) && !one.hasQuorum)
        #expect(!ServerElection(members: [laptop], former: votes(1), retired: []).hasQuorum)
    }

    @Test("a vote ends with a new role, a new disk or a removal, and the quorum stays")
    func retirement() {
        let demoted = [member(1, isServer: false)]
        let last = ServerElection(members: demoted, former: votes(1, 2), retired: [])
        #expect(!last.hasServers && last.hasQuorum)
        let newDisk = [member(1), member(2, store: 2)]
        #expect(
            ServerElection(members: newDisk, former: votes(1, 2, 3), retired: []).absent == votes(3)
        )
        let removed = ServerElection(
            members: [member(1)],
            former: votes(1, 2, 3),
            retired: votes(2)
        )
        #expect(removed.absent == votes(3) && removed.hasQuorum)
    }

    @Test("every set of servers that can commit meets every set that can elect", arguments: 1...6)
    func intersection(count: Int) {
        let all = (1...UInt8(count)).map { member($0) }
        let tags = all.map(\.process.voter)
        let configuration = PrimaryConfiguration(epoch: .zero, tags: tags, isCommitted: true)
        for present in (count + 1) / 2...count {
            let absent = Reservations(absentServers: Array(tags.dropFirst(present)))
            let quorum = view(Array(all.prefix(present)), absent).commitQuorum
            for holders in 0..<1 << present where holders.nonzeroBitCount == quorum {
                let others = tags.indices.filter { holders >> $0 & 1 == 0 }.map { tags[$0] }
                #expect(!configuration.isOutweighed(by: others))
            }
        }
    }

    @Test("a restarted member returns to its rank, also among those that joined with it")
    func ranks() {
        let together = (1...3).map { member($0, isServer: false, joined: 5) }
        let first = Seniority(after: nil).ranked(together)
        let seniority = Seniority(after: view(first))
        let rest = Array(first.dropFirst())
        let second = view(rest, Reservations(ranks: seniority.reserved(without: rest, retired: [])))
        let restarted = member(1, isServer: false, life: 2, joined: 50)
        let third = Seniority(after: second).ranked(rest + [restarted])
        #expect(third.map(\.process.voter) == votes(1, 2, 3))
        #expect(seniority.reserved(without: rest, retired: votes(1)).isEmpty)
    }

    @Test("a view keeps the ranks of the last 64 members that have gone")
    func rankLimit() throws {
        var last = view([member(200)])
        for node: UInt8 in 1...66 {
            let members = [member(node)]
            let ranks = Seniority(after: last).reserved(without: members, retired: [])
            last = try decoded(view(members, Reservations(ranks: ranks)))
        }
        #expect(last.reservations.ranks.map(\.voter) == (2...65).reversed().flatMap { votes($0) })
    }

    @Test("only two voters that are awake keep a third vote", arguments: [true, false])
    func thirdVote(isDurable: Bool) throws {
        let all = (1...4).map { (node: UInt8) -> Member in
            let durable = member(node, isServer: false)
            let process = ProcessID(
                nodeID: durable.process.nodeID,
                incarnation: 1,
                tag: UInt64(node)
            )
            return isDurable
                ? durable : Member(process: process, ability: 128, joined: durable.joined)
        }
        let ranked = Reservations(ranks: [.init(voter: votes(5)[0], joined: position(5))])
        var reservations = ranked
        reservations.keepThirdVote(beside: Array(all.prefix(2)), lostProcess: all[3].process.tag)
        let valid = view(Array(all.prefix(2)), reservations)
        #expect(try decoded(valid) == valid)
        #expect(valid.absentVoters == (isDurable ? votes(5) : [all[3].process.tag]))
        #expect(valid.commitQuorum == 2)

        var sleeper = all[1]
        sleeper.ability -= 1
        for members in [[all[0]], Array(all.prefix(3)), [all[0], sleeper]] {
            var other = ranked
            other.keepThirdVote(beside: members, lostProcess: all[3].process.tag)
            #expect(other.thirdVote == nil)
            #expect(throws: WireError.self) { try decoded(view(members, reservations)) }
        }
        // The vote belongs to no absent member.
        reservations.ranks = []
        #expect(throws: WireError.self) { try decoded(view([all[0], all[3]], reservations)) }
    }

    @Test("a view's servers are read back, unless its members could not commit")
    func coding() throws {
        let members = [member(1), member(2, isServer: false)]
        let valid = view(members, Reservations(absentServers: votes(3)))
        #expect(try decoded(valid) == valid)
        #expect(valid.voters == votes(1))
        let outnumbered = view(members, Reservations(absentServers: votes(3, 4)))
        #expect(throws: WireError.self) { try decoded(outnumbered) }
        let serverless = view([members[1]], Reservations(absentServers: []))
        #expect(throws: WireError.self) { try decoded(serverless) }
    }
}
