import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Electing a leader") struct ElectionComponentTests {
    private static let prepare = Message.Prepare(tags: [2, 3], proof: [])

    @Test("a follower vetoes while it hears its leader, then promises, and rejects a lower epoch")
    func voting() {
        var context = Context.fixture(me: 3)
        var election = Election(now: context.now)
        let (high, low) = (Epoch(counter: 5, proposer: 2), Epoch(counter: 4, proposer: 2))
        for (epoch, hasLeader) in [(high, true), (high, false), (high, false), (low, false)] {
            let status = Election.Status(hasLiveLeader: hasLeader, prefersQuorum: false)
            _ = election.receive(
                Inbound(.prepare(Self.prepare), from: 2, in: epoch),
                status,
                &context
            )
        }
        #expect(context.takeSent() == ["reject>2", "promise>2", "promise>2", "reject>2"])
        #expect(context.log.promised == high)
        #expect(election.awaitsInstall(context))
    }

    @Test(
        "a member stops waiting for a promised view when a beacon shows that it was left out",
        arguments: [true, false]
    )
    func leftOut(hasBeacon: Bool) {
        var context = Context.fixture(me: 3)
        context.peers.update(2) { $0.timer.record(transportTimeout: .seconds(4)) }
        var process = Coordinator(context)
        let epoch = Epoch(counter: 5, proposer: 2)
        let header = MessageHeader(
            flags: 0,
            sender: 2,
            receiver: 3,
            epoch: epoch,
            roomTag: context.log.roomTag
        )
        let prepare = Message.prepare(.init(tags: [2, 3], proof: [context.log.epoch]))
        for message in [prepare] + (hasBeacon ? [.beacon(.init(epoch: epoch))] : []) {
            process.receive(message.encoded(header).raw, from: peer(2))
        }
        for _ in 0..<300 {
            process.enter(process.context.now + .milliseconds(10))
            process.tick()
        }
        #expect((process.context.statistics.attempts > 0) == hasBeacon)
    }

    @Test("members campaign in rank order")
    func turns() {
        var (second, third) = (Context.fixture(me: 2), Context.fixture(me: 3))
        var elections = (Election(now: second.now), Election(now: third.now))
        var turns = [
            elections.0.takeTurn(against: peer(1), isSuspected: true, second),
            elections.1.takeTurn(against: peer(1), isSuspected: true, third),
        ]
        third.pass(15)
        turns.append(elections.1.takeTurn(against: peer(1), isSuspected: true, third))
        #expect(turns == [true, false, true])
        #expect(second.takeSent().isEmpty)
    }

    @Test("a candidate fetches the longest log before it writes its view")
    func takeover() throws {
        var (context, voter) = (
            Context.fixture(me: 2), Context.fixture(me: 3)
        )
        voter.log.sequence(.command(command(1, of: 1)))
        var election = Election(now: context.now)
        let members = Array(try #require(context.view).members.dropFirst())
        _ = election.propose(Proposal(.suspicion, members: members), &context)
        #expect(context.takeSent() == ["prepare>3"])
        let epoch = context.log.promised
        let status = Election.Status(hasLiveLeader: false, prefersQuorum: false)
        let promise = Inbound(.promise(Message.Promise(voter)), from: 3, in: epoch)
        #expect(election.receive(promise, status, &context).isEmpty)
        #expect(context.takeSent() == ["fetch>3"])
        let entries = Inbound(.entries(try #require(voter.log.batch(2...2, budget: 900))), from: 3)
        guard case .lead(let install, _)? = election.receive(entries, status, &context).last
        else { throw Unexpected() }
        #expect(install.previousHash == voter.log.chain.headHash)
        #expect(install.view?.tags == [2, 3])
        #expect(install.view?.primary == true)
    }

    @Test("a candidate starts over above the epoch that a promiser has learned since its promise")
    func promiserAhead() throws {
        var context = Context.fixture(me: 2)
        var election = Election(now: context.now)
        let members = Array(try #require(context.view).members.dropFirst())
        _ = election.propose(Proposal(.suspicion, members: members), &context)
        var promise = Message.Promise(Context.fixture(me: 3))
        promise.lastView = Epoch(counter: 7, proposer: 1)
        promise.head = Position(epoch: promise.lastView, index: 2)
        let status = Election.Status(hasLiveLeader: false, prefersQuorum: false)
        let inbound = Inbound(.promise(promise), from: 3, in: context.log.promised)
        #expect(election.receive(inbound, status, &context).isEmpty)
        context.pass(100)
        _ = election.tick(prefersQuorum: false, &context)
        #expect(context.takeSent() == ["prepare>3", "prepare>3"])
        #expect(context.log.promised == Epoch(counter: 8, proposer: 2))
    }

    @Test("without a majority a candidate writes a view that is not primary")
    func minority() throws {
        var context = Context.fixture(me: 3)
        var election = Election(now: context.now)
        let proposal = Proposal(.suspicion, members: [context.newMember])
        let actions = election.campaign(proposal, prefersQuorum: false, &context)
        guard case .lead(let install, _)? = actions.last else { throw Unexpected() }
        #expect(install.view?.primary == false)
    }

    @Test("a voter that has followed the primary views further is left out, whatever its head")
    func voterAhead() throws {
        var context = Context.fixture(me: 1)
        var promise = Message.Promise(Context.fixture(me: 2))
        promise.primary.elected.epoch.counter += 1
        var proposal = Proposal(.change, members: try #require(context.view).members)
        proposal.restart(context)
        proposal.record(promise, of: peer(2), context)
        #expect(proposal.branches(fetched: nil, context).foreign == [2])
        let epoch = Epoch(counter: 9, proposer: 1)
        #expect(proposal.write(epoch, fetched: nil, parents: [], &context).view?.primary == false)
    }
}
