import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Joining, leaving and merging") struct MembershipComponentTests {
    private func join(_ context: Context) -> Message.Join {
        Message.Join(
            ability: 0,
            heads: [.init(index: context.log.head, hash: context.log.chain.headHash)]
        )
    }

    @Test("a joiner gets a compacted log as a snapshot, in chunks")
    func snapshot() {
        var (source, learner) = (Context.fixture(me: 1), Context.outsider(4))
        for sequence in 1...2000 { source.log.sequence(.command(command(UInt64(sequence), of: 2))) }
        source.commitAll()
        var limits = source.configuration
        limits.compactionEntries = 0
        source.log.compact(limits) { .max }
        source.connect(4)
        learner.connect(1)
        var (server, joiner) = (SnapshotServer(), Joiner(now: learner.now))
        joiner.add(peer(1), now: learner.now)
        joiner.askNext(&learner)
        for _ in 0..<4 {
            for (_, message) in learner.takeMessages() {
                if case .join(let join) = message { server.teach(join, to: peer(4), &source) }
                if case .chunkRequest(let request) = message {
                    server.receive(request, from: peer(4), &source)
                }
            }
            for (_, message) in source.takeMessages().reversed() {
                _ = joiner.receive(Inbound(message, from: 1, in: source.log.epoch), &learner)
            }
        }
        #expect(learner.log.appliedHash == source.log.appliedHash)
        #expect((source.statistics.snapshotsServed, learner.statistics.snapshotsTaken) == (1, 1))
    }

    @Test(
        "a learner continues its entries only with a batch of the same branch",
        arguments: [true, false]
    )
    func overlappingBatches(isSameBranch: Bool) throws {
        var (source, learner) = (Context.fixture(me: 1), Context.outsider(4))
        var later = source
        source.log.sequence(.command(command(1, of: 2)))
        for tag in [isSameBranch ? 2 : 3, 1] as [UInt64] {
            later.log.sequence(.command(command(1, of: tag)))
        }
        learner.connect(1)
        var catchUp = CatchUp(from: peer(1), goal: .learn, &learner)
        let genesis = try #require(source.log.genesis)
        let batches = [source, later].compactMap { $0.log.batch(1...$0.log.head, budget: 9999) }
        for message in [Message.offer(.delta(genesis: genesis, index: 0))]
            + batches.map(Message.entries)
        {
            _ = catchUp.receive(Inbound(message, from: 1), protected: .zero, &learner)
        }
        #expect(learner.log.chain.headHash == (isSameBranch ? later : source).log.chain.headHash)
    }

    @Test("redirects cannot grow the list of contacts without bound")
    func redirects() {
        var context = Context.outsider(200)
        var joiner = Joiner(now: context.now)
        for tag in 1...100 as ClosedRange<UInt64> { context.connect(tag) }
        joiner.add(peer(1), now: context.now)
        joiner.askNext(&context)
        for tag in 1..<100 as Range<UInt64> {
            _ = joiner.receive(Inbound(.offer(.redirect(peer(tag + 1))), from: tag), &context)
        }
        #expect(joiner.isLearning(from: peer(100)))
        #expect(!joiner.knows(peer(50)))
    }

    @Test("the next view has the learners that are ready, and lacks suspects and leavers")
    func nextView() throws {
        var context = Context.fixture(me: 1)
        var membership = MembershipManager()
        #expect(membership.admit(join(context), of: peer(4), &context) == true)
        #expect(
            membership.admit(
                Message.Join(ability: 0, heads: []),
                of: peer(5),
                &context
            ) == true
        )
        #expect(!membership.isChangeDue(now: context.now))
        membership.receiveLeave(of: peer(2), context)
        #expect(membership.isChangeDue(now: context.now))
        let proposal = membership.proposal(after: try #require(context.view), without: [3], context)
        #expect(proposal.members.map(\.process.tag) == [1, 4])
        #expect(proposal.outside == [peer(2)])
    }

    @Test(
        "a node's new process is admitted only if its old one is silent",
        arguments: [true, false]
    )
    func challenge(isAlive: Bool) {
        var context = Context.fixture(me: 1)
        var membership = MembershipManager()
        let successor = ProcessID(nodeID: peer(2).nodeID, incarnation: 9, tag: 9)
        #expect(membership.admit(join(context), of: successor, &context) == false)
        membership.tick(&context)
        #expect(context.takeSent() == ["probe>2"])
        context.pass(61)
        if isAlive { context.hear(2) }
        #expect(membership.admit(join(context), of: successor, &context) == !isAlive)
    }

    @Test(
        "a leader that leaves asks a second successor if the first does nothing, and then gives up"
    )
    func handover() {
        var context = Context.fixture(me: 1)
        var departure = Departure(reason: .requested, now: context.now)
        let results = [0, 20, 150, 900].map {
            context.pass($0)
            return departure.tick(successors: [peer(2), peer(3)], &context)
        }
        #expect(results == [false, false, false, true])
        #expect(context.takeSent() == ["handover>2", "handover>2", "handover>3"])
    }

    @Test("two leaders reach opposite verdicts, and only the winner proposes a view")
    func negotiation() throws {
        var sides = [1, 2].map { (tag: UInt64) in
            var context = Context.outsider(tag)
            var election = Election(now: context.now)
            election.observe(Epoch(counter: tag, proposer: 0))
            if case .lead(let install, _)? = election.propose(
                Proposal(.change, members: [context.newMember]),
                &context
            ).last, let view = install.view {
                context.log.install(view, now: context.now)
            }
            context.commitAll()
            context.become(.leader)
            context.isLeading = true
            context.connect(3 - tag)
            return context
        }
        var negotiators = sides.map { MergeNegotiator(now: $0.now) }
        let status = MergeNegotiator.Status(isElecting: false, isSteady: true)
        negotiators[0].meet(peer(2), status, &sides[0])
        var proposals: [Proposal] = []
        for turn in 0..<6 {
            let (from, to) = (turn % 2, 1 - turn % 2)
            for (_, message) in sides[from].takeMessages() {
                let inbound = Inbound(message, from: sides[from].me.tag)
                if let proposal = negotiators[to].receive(inbound, status, &sides[to]) {
                    proposals.append(proposal)
                }
            }
            for index in 0..<2 {
                sides[index].pass(40)
                proposals += [negotiators[index].tick(status, &sides[index])].compactMap(\.self)
            }
        }
        #expect(Set(negotiators.map(\.verdict)) == [.won, .lost])
        #expect(Set(try #require(proposals.first).members.map(\.process.tag)) == [1, 2])
    }

    @Test("a discarded command is reported, unless the other branch has it too")
    func discards() {
        var context = Context.fixture(me: 2)
        for sequence in 1...2 as ClosedRange<UInt64> {
            context.log.sequence(.command(command(sequence, of: 2)))
        }
        context.commitAll()
        var kept = context.log.chain
        kept.truncate(after: 2)
        let install = Message.Install(previous: .zero, previousHash: .zero, entry: kept.entries[0])
        let lost = context.log.discard(after: 1, for: .init(install: install, log: kept))
        #expect(lost.map(\.command.sequence) == [2])
        #expect(lost.allSatisfy { $0.isCommitted })
    }
}
