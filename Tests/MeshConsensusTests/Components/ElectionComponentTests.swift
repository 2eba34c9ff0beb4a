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
            Context.fixture(me: 2, policy: .majority), Context.fixture(me: 3, policy: .majority)
        )
        voter.log.sequence(.command(command(1, of: 1)))
        var election = Election(now: context.now)
        let members = Array(try #require(context.view).members.dropFirst())
        _ = election.propose(Proposal(.suspicion, members: members, context), &context)
        #expect(context.takeSent() == ["prepare>3", "prepare>1"])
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

    @Test("without a majority a candidate writes nothing, and backs off")
    func minority() {
        var context = Context.fixture(me: 3, policy: .majority)
        var election = Election(now: context.now)
        _ = election.campaign(
            Proposal(.suspicion, members: [context.newMember], context),
            prefersQuorum: false,
            &context
        )
        context.pass(100)
        #expect(election.tick(prefersQuorum: false, &context).map(kind) == ["abandoned"])
        #expect((context.log.head, context.log.promised.counter) == (1, 1))
        #expect(election.campaignAt == context.now + .milliseconds(50))
    }

    @Test(
        "a member without news of a quorum is suspended, and starts a branch after the survivor timeout"
    )
    func suspension() {
        var context = Context.fixture(me: 2, policy: .majority(survivor: .seconds(5)))
        var watch = QuorumWatch(now: context.now)
        let election = Election(now: context.now)
        var actions: [QuorumWatch.Action?] = []
        for step in [290, 20, 5000, 100] {
            context.pass(step)
            actions.append(watch.tick(leadsQuorum: false, election: election, context))
            if actions.last == .suspend, context.become(.suspended) { watch.didSuspend(context) }
        }
        #expect(actions == [nil, .suspend, nil, .startBranch])
    }

    @Test(
        "a branch waits for a view that another process is forming, but not for an own failed one",
        arguments: [(proposer: 3 as UInt64, wait: 6), (proposer: 1, wait: 2)]
    )
    func branchAfterPromise(proposer: UInt64, wait: Int) {
        var context = Context.fixture(me: 1, policy: .majority)
        context.pass(4000)
        context.peers.refresh(diskDelay: .seconds(1), now: context.now)
        context.log.promise(Epoch(counter: 2, proposer: proposer))
        context.become(.suspended)
        var watch = QuorumWatch(now: context.now)
        watch.hurry(context)
        #expect(watch.deadline(promisedAt: context.now, context) == context.now + .seconds(wait))
    }

    @Test("a forgotten quorum stays forgotten, also with a timeout longer than the clock has run")
    func forgottenQuorum() {
        var context = Context.fixture(me: 2, policy: .majority)
        context.peers.refresh(diskDelay: context.now - .zero + .seconds(1), now: context.now)
        var watch = QuorumWatch(now: context.now)
        watch.forgetQuorum()
        context.become(.suspended)
        #expect(
            watch.tick(leadsQuorum: false, election: Election(now: context.now), context) == nil
        )
    }
}
