import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Commands that require the primary side") struct FinalCommandTests {
    private func count(_ cluster: Cluster, on index: Int) -> Int {
        cluster.nodes[index].consensus.machine.lines.count
    }

    @Test("on the primary side, each takes one log entry")
    func oneCommit() throws {
        var cluster = try formed(seed: 70, 3)
        cluster.run(for: .milliseconds(300))
        let before = cluster.nodes[0].consensus.head.index
        for index in 0..<3 { cluster.submit(index, requiresPrimary: true) }
        cluster.run(for: .milliseconds(100))
        #expect(cluster.acknowledged.count == 3)
        #expect(cluster.nodes[0].consensus.head.index == before + 3)
    }

    @Test("on another side it waits, lets other commands pass, and is refused for good")
    func refusal() throws {
        var cluster = try formed(seed: 71, 3)
        cluster.groups = [0, 0, 1]
        cluster.run(for: .seconds(1))
        cluster.submit(2, requiresPrimary: true)
        cluster.submit(2)
        _ = cluster.read(2, .final)
        cluster.run(for: .milliseconds(2900))
        #expect(cluster.acknowledged.map(\.sequence) == [2])
        #expect(cluster.refusals.isEmpty)
        cluster.run(for: .milliseconds(200))
        #expect(cluster.refusals == [.suspended(have: 1, need: 2)])

        cluster.groups = [0, 0, 0]
        cluster.run(for: .seconds(3))
        #expect(cluster.isOneView([0, 1, 2]))
        #expect(count(cluster, on: 0) == 1)
        #expect(cluster.readAnswers.isEmpty)
    }

    @Test(
        "one that a leader logged as it was cut off is answered by the primary side, or never merged",
        arguments: [1, 5]
    )
    func inFlight(seconds: Int) throws {
        var cluster = try formed(seed: 72, 3)
        cluster.run(for: .milliseconds(300))
        let leader = try #require(cluster.leader(cluster.live))
        let other = (leader + 1) % 3
        cluster.groups[leader] = 1
        cluster.submit(leader, requiresPrimary: true)
        cluster.run(for: .seconds(seconds))
        #expect(count(cluster, on: leader) == 1)
        #expect(cluster.acknowledged.isEmpty)

        cluster.groups[leader] = 0
        cluster.run(for: .seconds(3))
        #expect(cluster.isOneView([0, 1, 2]))
        #expect(cluster.refusals == (seconds == 1 ? [] : [.inDoubt]))
        #expect(cluster.acknowledged.count == (seconds == 1 ? 1 : 0))
        #expect(count(cluster, on: other) == cluster.acknowledged.count)
        #expect(cluster.failures == [])
    }

    @Test(
        "a delayed copy of one that was given up does not follow a later one",
        arguments: [false, true]
    )
    func delayedCopy(inLaterView: Bool) throws {
        var cluster = try formed(seed: 74, 4)
        cluster.run(for: .milliseconds(300))
        cluster.groups[2] = 1
        cluster.keepsMessages = true
        cluster.submit(2, requiresPrimary: true)
        cluster.run(for: .milliseconds(100))
        cluster.keepsMessages = false
        let delayed = cluster.messages.filter { $0.from == 2 && $0.to == 0 }.map(\.bytes)
        cluster.run(for: .milliseconds(2800))
        cluster.submit(2, requiresPrimary: true)
        cluster.run(for: .milliseconds(200))
        try #require(cluster.refusals == [.inDoubt])

        cluster.groups[2] = 0
        cluster.run(for: .seconds(3))
        try #require(cluster.acknowledged.map(\.sequence) == [2])
        if inLaterView { cluster.leave(3) }
        cluster.run(for: .seconds(1))
        for bytes in delayed { cluster.inject(bytes, from: 2, to: 0) }
        cluster.run(for: .seconds(1))
        #expect(count(cluster, on: 0) == 1)
        #expect(cluster.failures == [])
    }

    @Test("of two members, the one that stays awake stays primary", arguments: [0, 1])
    func sleep(sleeper: Int) throws {
        var cluster = Cluster(seed: 73, count: 0)
        for _ in 0..<2 { _ = cluster.add(ability: 128) }
        cluster.form()
        cluster.run(for: .seconds(1))
        cluster.nodes[sleeper].consensus.setSleeping(true, now: cluster.now)
        cluster.wake(sleeper)
        cluster.run(for: .milliseconds(200))
        #expect(cluster.nodes[sleeper].consensus.owesPrimaryRole == false)
        cluster.groups[sleeper] = 1
        cluster.run(for: .seconds(2))
        #expect(cluster.nodes.map(\.isPrimary) == [sleeper != 0, sleeper != 1])
    }

    @Test("each has one effect and one answer through crashes, splits and loss", arguments: 1...4)
    func rooms(_ seed: UInt64) throws {
        var cluster = try formed(seed: seed, 5, loss: 0.05)
        cluster.duplication = 0.1
        for round in 0..<80 {
            cluster.submit(round % 5, requiresPrimary: round % 2 == 0)
            cluster.run(for: .milliseconds(15))
            if round == 20 { cluster.groups = [0, 1, 1, 0, 1] }
            if round == 45 { cluster.groups = [0, 0, 0, 0, 0] }
            if round == 65 { cluster.crash(Int(seed % 5)) }
        }
        let live = cluster.live
        let healed = cluster.run(within: .seconds(6)) { $0.isOneView(live) }
        try #require(healed != nil, "\(cluster.describe(live)) \(cluster.failures)")
        let isSettled = cluster.settle(live)
        #expect(isSettled, "\(cluster.nodes[live[0]].consensus.diagnostics)")
        let machine = cluster.nodes[live[0]].consensus.machine
        #expect(!machine.hasDouble)
        for write in cluster.acknowledged {
            let count = machine.lines.count {
                $0.origin == write.origin && $0.sequence == write.sequence
            }
            #expect(count == 1, "\(write)")
        }
        #expect(cluster.acknowledged.count > 40)
        #expect(cluster.failures == [])
    }
}
