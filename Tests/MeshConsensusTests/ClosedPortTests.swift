import MeshConsensus
import MeshWire
import Testing

@Suite("Reports of a closed port") struct ClosedPortTests {
    private func report(_ leader: Int, to followers: [Int], in cluster: inout Cluster) {
        for index in followers {
            cluster.nodes[index].consensus.refused(
                by: cluster.nodes[leader].process,
                now: cluster.now
            )
            cluster.wake(index)
        }
    }

    @Test("a leader that has ended is replaced within 100 ms", arguments: [2, 3, 5], UInt64(1)...5)
    func failover(count: Int, seed: UInt64) throws {
        var cluster = Cluster(seed: seed, count: count)
        cluster.form()
        let all = Array(0..<count)
        #expect(cluster.settle(all) == true)
        cluster.run(for: .seconds(1))
        let leader = try #require(cluster.leader(all))
        let rest = all.filter { $0 != leader }
        cluster.crash(leader)
        cluster.run(for: .milliseconds(10))
        report(leader, to: rest, in: &cluster)
        cluster.run(for: .milliseconds(90))
        #expect(cluster.isOneView(rest))
        #expect(cluster.failures.isEmpty)
    }

    @Test(
        "a side names the voter that it has dropped, at once and after a pause",
        arguments: [false, true]
    )
    func missingVoter(isReported: Bool) throws {
        var cluster = Cluster(seed: 1, count: 2)
        cluster.form()
        #expect(cluster.settle([0, 1]) == true)
        cluster.run(for: .seconds(1))
        cluster.crash(0)
        if isReported { report(0, to: [1], in: &cluster) }
        for _ in 0..<100 where !cluster.isOneView([1]) { cluster.run(for: .milliseconds(20)) }
        try #require(cluster.isOneView([1]))
        if !isReported {
            cluster.pause(1, for: .milliseconds(350))
            cluster.run(for: .milliseconds(400))
        }
        #expect(cluster.nodes[1].consensus.quorumGap?.voters == [cluster.nodes[0].process.voter])
    }

    @Test(
        "a process without a disk keeps its vote unless it is known to have ended",
        arguments: [0, 2],
        [true, false]
    )
    func thirdVote(lost: Int, hasEnded: Bool) throws {
        var cluster = Cluster(seed: 1, count: 3)
        cluster.form()
        #expect(cluster.settle([0, 1, 2]) == true)
        let rest = [0, 1, 2].filter { $0 != lost }
        // The packets that follow disprove this report.
        report(lost, to: rest, in: &cluster)
        cluster.run(for: .seconds(1))
        cluster.crash(lost)
        cluster.run(for: .milliseconds(10))
        if hasEnded { report(lost, to: rest, in: &cluster) }
        cluster.run(for: .seconds(2))
        let first = try #require(cluster.nodes[rest[0]].consensus.view?.voters.first)
        let survivor = try #require(cluster.index(tag: first))
        for index in rest where index != survivor { cluster.crash(index) }
        cluster.run(for: .seconds(2))
        #expect(cluster.isOneView([survivor]))
        #expect(cluster.nodes[survivor].isPrimary == hasEnded)
        #expect(cluster.failures.isEmpty)
    }

    @Test("false reports cause no election", arguments: [2, 3, 5], UInt64(1)...3)
    func forged(count: Int, seed: UInt64) throws {
        var cluster = Cluster(seed: seed, count: count)
        cluster.form()
        let all = Array(0..<count)
        #expect(cluster.settle(all) == true)
        cluster.run(for: .seconds(1))
        let leader = try #require(cluster.leader(all))
        let promised = cluster.nodes[leader].consensus.promised
        cluster.loss = 0.05
        for _ in 0..<200 {
            report(leader, to: all.filter { $0 != leader }, in: &cluster)
            cluster.run(for: .milliseconds(17))
        }
        #expect(cluster.nodes.allSatisfy { $0.consensus.promised == promised })
    }
}
