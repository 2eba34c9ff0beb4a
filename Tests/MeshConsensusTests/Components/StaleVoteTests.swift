import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Processes that may have forgotten something") struct StaleVoteTests {
    private static let owner = ProcessID(nodeID: peer(1).nodeID, incarnation: 0xff << 56, tag: 1)

    private func emptyLog() -> ReplicatedLog {
        ReplicatedLog(
            owner: Self.owner,
            machine: Ledger(),
            digest: quickDigest,
            verify: { _ in true },
            now: .zero
        )
    }

    /// Completes the next write of `log` on `disk`, and returns the log that a restart recovers.
    private func restart(
        _ log: inout ReplicatedLog,
        on disk: inout StoredState,
        mayBeStale: Bool = false
    ) throws -> ReplicatedLog {
        let next = log.nextWrite(now: .zero)
        disk.apply(try #require(next))
        disk.mayBeStale = mayBeStale
        var recovered = emptyLog()
        recovered.recover(try RecoveredState(disk, machine: Ledger(), digest: quickDigest))
        return recovered
    }

    @Test("a stale vote counts only when all voters take part")
    func quorum() {
        let context = Context.fixture(me: 1, count: 5)
        let results = ([[1, 2, 3], [1, 2, 3, 4], [1, 2, 3, 4, 5]] as [[UInt64]]).map { tags in
            [[], [3], [1, 2, 3]].map {
                Quorum.isMet(context.log.required, by: tags, stale: $0, or: [], context)
            }
        }
        #expect(results == [[true, false, false], [true, true, false], [true, true, true]])
    }

    @Test(
        "staleness outlasts a second restart, whether the disk or a peer has shown it",
        arguments: [true, false]
    )
    func persistence(isFromDisk: Bool) throws {
        var (log, disk) = (emptyLog(), StoredState())
        log.start(genesis: .zero, policy: .majority)
        log.promise(Epoch(counter: 3, proposer: 2))
        log = try restart(&log, on: &disk, mayBeStale: isFromDisk)
        log.recall(Epoch(counter: 3, proposer: 2))
        #expect(log.isStale == isFromDisk)
        if !isFromDisk { log.recall(Epoch(counter: 4, proposer: 2)) }
        #expect(try restart(&log, on: &disk).isStale)
    }

    @Test("a write that does not end halts the process until it does")
    func hang() throws {
        var log = emptyLog()
        log.start(genesis: .zero, policy: .majority)
        log.promise(Epoch(counter: 3, proposer: 2))
        let write = log.nextWrite(now: .zero)
        #expect(log.writeDeadline == .zero + .seconds(5))
        let detections = [4, 5, 6].map { log.detectHang(now: .zero + .seconds($0)) }
        #expect(detections == [false, true, false])
        #expect(log.isHalted && log.writeDeadline == nil)
        _ = log.finishWrite(try #require(write).id, .stored, now: .zero + .seconds(60))
        #expect(!log.isHalted)
        #expect(log.diskDelay(now: .zero + .seconds(60)) == .zero)
    }
}
