import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Many entries at once")
struct LongLogTests {
    @Test("a snapshot is stored once a restart would verify more than 8,192 signatures")
    func snapshot() throws {
        var limits = RetentionLimits()
        limits.snapshotSpacing = 32 << 20
        #expect(
            try snapshots(after: [0, 8192, 1, 1, 1], limits) == [true, false, false, true, false]
        )
    }

    @Test("no snapshot is stored while the log is smaller than the state")
    func growingState() throws {
        var limits = RetentionLimits()
        limits.snapshotSpacing = 1
        let counts = [0, 20, 20, 20, 1]
        #expect(try snapshots(after: counts, limits).count { $0 } > 1)
        let stored = try snapshots(after: counts, limits, machine: Hoard())
        #expect(stored == [true, false, false, false, false])
    }

    /// A state that grows faster than its log.
    private struct Hoard: StateMachine {
        var transferBytes = 0

        mutating func apply(_ command: Command, at position: Position) -> [UInt8] {
            transferBytes += 1000
            return []
        }

        func install(_ view: View, departed: [ProcessID], at position: Position) {}
        func merge(_ patch: [UInt8], buried: [UInt64], at position: Position) {}
        func plan(_ branch: LosingBranch) -> MergePlan { Ledger().plan(branch) }
        func snapshot() -> [UInt8] { [] }
        func restore(from bytes: RawSpan) {}
    }

    /// Commits each number of commands in turn, and returns whether the write after it has a snapshot.
    private func snapshots(
        after counts: [Int],
        _ limits: RetentionLimits,
        machine: any StateMachine = Ledger()
    ) throws -> [Bool] {
        var writer = LogWriter(limits: limits)
        var context = Context.fixture(me: 1, machine: machine)
        return try counts.map { count in
            for _ in 0..<count { context.log.sequence(.command(command(context.log.head, of: 1))) }
            if count > 0 { context.commitAll() }
            let log = context.log
            let header = StorageHeader(
                incarnation: 1,
                genesisPolicy: .available,
                genesis: .zero,
                promised: log.promised,
                commit: log.commit,
                headHash: log.chain.headHash
            )
            let next = writer.nextWrite(
                header,
                log: log.chain,
                isViewCommitted: true,
                replicas: { [log.replica] },
                digest: quickDigest,
                now: context.now
            )
            let write = try #require(next)
            _ = writer.finish(write.id, .stored, now: context.now)
            return write.snapshots != nil
        }
    }

    @Test("fetched entries are verified as they arrive, and a forged one stays unverified")
    func catchUp() throws {
        var source = Context.fixture(me: 1)
        var learner = Context.outsider(4)
        for sequence in 1...3 as ClosedRange<UInt64> {
            source.log.sequence(.command(command(sequence, of: 2)))
        }
        learner.log.verifier = CommandVerifier(verify: { $0.sequence != 2 }, digest: quickDigest)
        learner.connect(1)
        var catchUp = CatchUp(from: peer(1), goal: .learn, &learner)
        let offer = Message.offer(.delta(genesis: try #require(source.log.genesis), index: 0))
        let batch = try #require(source.log.batch(1...source.log.head, budget: 9999))
        for message in [offer, .entries(batch)] {
            _ = catchUp.receive(Inbound(message, from: 1), protected: .zero, &learner)
        }
        #expect(learner.log.chain.entries.suffix(3).map(\.isVerified) == [true, false, true])
    }

    @Test("a burst leaves in few messages, and its retry in datagrams")
    func burst() {
        var context = Context.fixture(me: 1)
        var follower = FollowerProgress(peer(2), epoch: context.log.epoch, now: context.now)
        follower.recordInstall(through: context.log.head, now: context.now)
        for sequence in 1...40 as ClosedRange<UInt64> {
            context.log.sequence(.command(command(sequence, of: 1)))
        }
        follower.replicate(&context)
        #expect(context.takeSent() == ["append>2"])
        context.advance(to: follower.resendDeadline(context))
        follower.replicate(&context)
        #expect(context.takeSent().count == 8)
    }
}
