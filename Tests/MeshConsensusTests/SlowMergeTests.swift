import MeshConsensus
import MeshWire
import Testing

@Suite("Merge over slow links — 30-consensus §9") struct SlowMergeTests {
    @Test("a leader on its way into the winner's view begins none of its own meanwhile")
    func handOver() throws {
        for seed in rounds(5, 60) {
            var cluster = try formed(seed: seed, 4)
            cluster.delay = .milliseconds(18)...(.milliseconds(22))
            cluster.loss = 0.05
            cluster.run(for: .seconds(1))
            cluster.groups = [0, 0, 1, 1]
            let split = cluster.run(within: .seconds(4)) {
                $0.isOneView([0, 1]) && $0.isOneView([2, 3])
            }
            try #require(split != nil, "\(cluster.describe(cluster.live))")
            for index in 0..<4 { cluster.submit(index) }
            cluster.run(for: .milliseconds(500))
            cluster.groups = [0, 0, 0, 0]
            let healed = cluster.run(within: .seconds(5)) { $0.isOneView([0, 1, 2, 3]) }
            #expect(healed != nil, "seed \(seed): \(cluster.describe(cluster.live))")
            #expect(cluster.failures == [])
        }
    }

    @Test("a merge starts over if a large branch could not be sent")
    func refusedBranch() throws {
        var cluster = try formed(seed: 1, 3)
        cluster.groups = [0, 0, 1]
        let split = cluster.run(within: .seconds(4)) { $0.isOneView([0, 1]) && $0.isOneView([2]) }
        try #require(split != nil)
        cluster.submit(2, size: 5_000)
        cluster.run(for: .milliseconds(500))
        cluster.refusesNextLargeMessage = true
        cluster.groups = [0, 0, 0]
        try #require(cluster.run(within: .seconds(3)) { !$0.refusesNextLargeMessage } != nil)
        #expect(cluster.run(within: .seconds(3)) { $0.isOneView([0, 1, 2]) } != nil)
    }

    @Test("a lost branch is repeated, however nearly it fills a datagram")
    func lostBranch() throws {
        var losses = 0
        for size in stride(from: 2, through: 60, by: 2) {
            var cluster = try formed(seed: 1, 3)
            cluster.groups = [0, 0, 1]
            let split = cluster.run(within: .seconds(4)) {
                $0.isOneView([0, 1]) && $0.isOneView([2])
            }
            try #require(split != nil)
            cluster.submit(2, size: size)
            cluster.run(for: .milliseconds(500))
            cluster.losesNextDatagram = 900
            cluster.groups = [0, 0, 0]
            let healed = cluster.run(within: .seconds(3)) { $0.isOneView([0, 1, 2]) }
            #expect(healed != nil, "a command of \(size) bytes")
            if cluster.losesNextDatagram == nil { losses += 1 }
        }
        #expect(losses >= 10)
    }
}
