import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Replicating commands") struct ReplicationComponentTests {
    /// Returns the leader of a fixture, whose followers have all installed the view.
    private func leader(_ context: inout Context) throws -> Leader {
        let (view, entry) = (try #require(context.view), try #require(context.log.chain[1]))
        let install = Message.Install(previous: .zero, previousHash: view.startHash, entry: entry)
        var leader = Leader(view, install: install, outside: [], &context)
        for member in view.members.dropFirst() {
            _ = leader.receiveInstalled(1, hash: entry.hash, from: member.process, &context)
        }
        _ = context.takeSent()
        return leader
    }

    @Test("a leader commits what a majority holds, and resends what is not acknowledged")
    func commit() throws {
        var context = Context.fixture(me: 1, count: 5)
        var leader = try leader(&context)
        context.log.sequence(.noop)
        leader.replicate(&context)
        #expect(context.takeSent() == ["append>2", "append>3", "append>4", "append>5"])
        var indexes: [UInt64?] = []
        for (tag, index) in [(2, 2), (3, 9), (3, 2)] as [(UInt64, UInt64)] {
            _ = leader.acknowledge(index, stored: 0, from: peer(tag), &context)
            indexes.append(leader.commitIndex(context))
        }
        #expect(indexes == [1, 1, 2])
        context.pass(11)
        leader.replicate(&context)
        #expect(context.takeSent() == ["append>4", "append>5"])
        #expect(leader.heldByAll == 1)
    }

    @Test("a follower reports a gap, and keeps the early entries")
    func gap() {
        var (source, context) = (Context.fixture(me: 1), Context.fixture(me: 2))
        let appends = (1...2 as ClosedRange<UInt64>).map { index in
            let hash = source.log.chain.headHash
            source.log.sequence(.noop)
            return Message.Append(
                previous: index,
                previousHash: hash,
                commit: 3,
                entries: source.log.batch(index + 1...3, budget: 900)?.entries ?? []
            )
        }
        var follower = Follower(now: context.now)
        #expect(follower.admit(appends[1], isWhole: true, from: peer(1), &context) == false)
        #expect(follower.takeEarly(context) == nil)
        #expect(follower.extendLog(with: appends[0], &context) == 2)
        #expect(follower.takeEarly(context).flatMap { follower.extendLog(with: $0, &context) } == 3)
        follower.acknowledge(&context)
        #expect(context.takeSent() == ["missing>1", "acknowledgment>1"])
        #expect(context.log.chain.headHash == source.log.chain.headHash)
    }

    @Test(
        "commands enter the log once and in their origin's order, and are answered after the commit"
    )
    func sequencing() {
        var context = Context.fixture(me: 1)
        var sequencer = Sequencer()
        let decisions = [2, 1, 1].map {
            kind(
                of: sequencer.order(
                    command($0, of: 2),
                    floor: 1,
                    of: peer(2),
                    isAdmitting: true,
                    isSubmitted: { _ in false },
                    &context
                )
            )
        }
        #expect(decisions == ["pending", "appended", "pending"])
        #expect(sequencer.takeHeld(after: CommandKey(command(1, of: 2)), context)?.sequence == 2)
        sequencer.answerWaiters(heldByAll: 0, &context)
        #expect(context.takeSent().isEmpty)
        context.commitAll()
        sequencer.answerWaiters(heldByAll: 0, &context)
        #expect(context.takeSent() == ["reply>2"])
    }

    @Test("a request is retried less and less often, and completes only once it is applied here")
    func retries() throws {
        var context = Context.fixture(me: 2)
        var requests = RequestTracker()
        _ = try requests.add(command(1, of: 2), context)
        #expect(throws: SubmitError.sequenceReused) { try requests.add(command(1, of: 2), context) }
        let times = (0..<15).filter { _ in
            requests.send(to: peer(1), &context)
            context.pass(10)
            return !context.takeSent().isEmpty
        }
        #expect(times == [0, 2, 6, 14])
        let position = context.log.sequence(.command(command(1, of: 2)))
        requests.receive(
            Message.Reply(
                sequence: 1,
                status: .done,
                position: position,
                isPrimary: true,
                result: []
            ),
            &context
        )
        #expect(context.takeEvents().isEmpty)
        context.commitAll()
        requests.completeReached(&context)
        #expect(context.takeEvents() == ["completed"])
        #expect(requests.isIdle)
    }

    @Test("an unanswered read is repeated at growing intervals")
    func readBackoff() {
        var context = Context.fixture(me: 2)
        var requests = RequestTracker()
        _ = requests.addRead(.linearizable, after: .zero, now: context.now)
        let times = (0..<60).filter { _ in
            requests.send(to: peer(1), &context)
            context.pass(10)
            return !context.takeSent().isEmpty
        }
        #expect(times == [0, 2, 6, 14, 30, 54])
    }

    @Test("a read waits for the heartbeat after it, and is queued once")
    func reads() {
        var queue = ReadQueue()
        let added = [(1, 5), (1, 6), (2, 6)].map {
            queue.add(.init(process: nil, nonce: $0, at: .zero, heartbeat: $1))
        }
        #expect(added == [true, false, true])
        #expect(queue.take { $0 <= 5 }.map(\.nonce) == [1])
        #expect(!queue.isEmpty)
    }

    @Test("a frozen leader holds its own command back until it thaws")
    func freeze() throws {
        var context = Context.fixture(me: 1, count: 1)
        var pipeline = CommandPipeline(now: context.now)
        let (view, entry) = (try #require(context.view), try #require(context.log.chain[1]))
        let install = Message.Install(previous: .zero, previousHash: view.startHash, entry: entry)
        pipeline.lead(view, install: install, outside: [], &context)
        _ = try pipeline.enqueue(command(1, of: 1), context)
        pipeline.isFrozen = true
        pipeline.tickRequests(&context)
        #expect(context.log.head == 1)
        pipeline.isFrozen = false
        pipeline.tickRequests(&context)
        #expect(context.takeEvents() == ["applied", "completed"])
    }

    @Test("compaction keeps what a follower lacks, and a margin")
    func compaction() {
        var context = Context.fixture(me: 1)
        for _ in 0..<5000 { context.log.sequence(.noop) }
        context.commitAll()
        context.log.compact(context.configuration) { 3000 }
        #expect(context.log.chain.base.index == 3000 - 1024)
    }
}
