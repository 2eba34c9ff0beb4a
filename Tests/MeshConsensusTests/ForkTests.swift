import MeshConsensus
import MeshWire
import Testing

@Suite("Two primary histories") struct ForkTests {
    @Test(
        "the final commands of a member that went back in time are merged",
        arguments: [1, 30],
        UInt64(1)...4
    )
    func merge(extraWrites: Int, seed: UInt64) throws {
        var cluster = Cluster(seed: seed, count: 3)
        cluster.nodes[0].consensus.create(now: cluster.now)
        cluster.wake(0)
        let backup = Cluster.Node(
            process: cluster.nodes[0].process,
            consensus: cluster.nodes[0].consensus.copy()
        )
        for index in 1...2 { cluster.join(index, via: 0) }
        cluster.run(for: .seconds(1))
        _ = cluster.submit(1, requiresPrimary: true)
        cluster.run(for: .milliseconds(200))

        cluster.groups = [1, 0, 0]
        backup.timerOrder = cluster.nodes[0].timerOrder
        cluster.nodes[0] = backup
        cluster.wake(0)
        cluster.run(for: .seconds(2))
        for _ in 0..<extraWrites { _ = cluster.submit(0, requiresPrimary: true) }
        _ = cluster.submit(2, requiresPrimary: true)
        cluster.run(for: .milliseconds(200))
        #expect(cluster.acknowledged.count == extraWrites + 2)

        cluster.groups = [0, 0, 0]
        #expect(
            cluster.settle([0, 1, 2], within: .seconds(10)) == true,
            "\(cluster.describe([0, 1, 2]))"
        )
        cluster.run(for: .seconds(1))
        for node in cluster.nodes {
            #expect(node.isPrimary && node.consensus.promised.counter < 20)
            #expect(node.consensus.machine.lines.count == extraWrites + 2)
        }
    }
}
