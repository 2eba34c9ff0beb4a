import Huddle
import HuddleClient
import HuddleTesting
import Testing

@testable import DaemonSimulator

extension Cluster {
    /// Runs `body` in a room of three with default settings, whose last member has ended.
    fileprivate static func withoutThird(
        after end: Machine.End = .kill,
        _ body: @escaping @Sendable (Cluster) async throws -> Void
    ) async throws {
        try await room(of: 3) { cluster in
            await cluster.machines[2].stop(end)
            try await cluster.run(for: .seconds(3))
            try await body(cluster)
        }
    }

    fileprivate func sellsSeat(on index: Int) async throws -> Bool {
        let fields: KeyValuePairs<String, JSON?> = [
            "key": "seat", "value": .string(machines[index].name), "ifAbsent": true,
        ]
        let program = try program(on: index)
        return (try? await ask(program, "values.set", fields)) != nil
    }

    fileprivate func buyer(on index: Int) async throws -> JSON? {
        try await ask(program(on: index), "values.get", ["key": "seat"])["value"]
    }
}

@Suite("A room without servers keeps three votes")
struct ThirdVoteTests {
    @Test("members that are cut off in turn leave none that writes alone", arguments: [3, 5])
    func cutOffInTurn(count: Int) async throws {
        try await Cluster.room(of: count) { cluster in
            for last in (1..<count).reversed() {
                cluster.simulation.network.partition(
                    groups: [Array(0..<last)] + (last..<count).map { [$0] }
                )
                try await cluster.run(for: .seconds(3))
            }
            #expect(try await !cluster.sellsSeat(on: 0))
            let gap = try await cluster.ask(cluster.program(on: 0), "status")["room"]?["waitsFor"]
            let names = gap?["members"]?.elements?.compactMap { $0["name"]?.text }
            #expect(gap?["count"] == 1 && names?.sorted() == ["bob", "cy"])

            cluster.isolate(0)
            try await cluster.run(for: .seconds(8))
            #expect(try await cluster.sellsSeat(on: 1))
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(8))
            #expect(try await cluster.buyer(on: 0) == "bob")
        }
    }

    @Test(
        "a write outlasts the loss of any one machine, without an adoption",
        arguments: [0, 1],
        [Machine.End.kill, .shutdown]
    )
    func lostMachine(lost: Int, end: Machine.End) async throws {
        try await Cluster.withoutThird(after: end) { cluster in
            #expect(try await cluster.sellsSeat(on: lost))
            await cluster.machines[lost].stop(.kill)
            try await cluster.machines[2].start()
            try await cluster.run(for: .seconds(8))
            #expect(try await cluster.buyer(on: 2) == .string(cluster.machines[lost].name))
        }
    }

    @Test(
        "the last but one hands over when it shuts down or sleeps",
        arguments: [0, 1],
        [true, false]
    )
    func handover(leaver: Int, sleeps: Bool) async throws {
        try await Cluster.withoutThird { cluster in
            if sleeps {
                await cluster.machines[leaver].sleep(for: .seconds(20))
            } else {
                await cluster.machines[leaver].stop(.shutdown)
                await cluster.machines[leaver].waitForShutdown()
            }
            let isSold = try await cluster.sellsSeat(on: 1 - leaver)
            #expect(isSold && !cluster.machines[leaver].isResponsive)
        }
    }

    @Test("an error names a member that has shut down")
    func nameInError() async throws {
        try await Cluster.withoutThird(after: .shutdown) { cluster in
            await cluster.machines[1].stop(.kill)
            try await cluster.run(for: .seconds(3))
            let program = try cluster.program(on: 0)
            var answer: Program.Answer?
            program.ask("values.set", ["key": "k", "value": "v"]) { answer = $0 }
            try await cluster.run(for: .seconds(4)) { answer != nil }
            #expect("\(String(describing: answer))".contains("1 of the members bob, cy"))
        }
    }

    @Test("a member that returns alone names all that can end its wait", arguments: [true, false])
    func returnsAlone(stopsFirst: Bool) async throws {
        try await Cluster.room(of: 4) { cluster in
            if stopsFirst {
                await cluster.machines[3].stop(.shutdown)
                try await cluster.run(for: .seconds(3))
            }
            for machine in cluster.machines.prefix(stopsFirst ? 3 : 4) { await machine.stop(.kill) }
            try await cluster.machines[3].start()
            try await cluster.run(for: .seconds(6))
            let gap = try await cluster.ask(cluster.program(on: 3), "status")["room"]?["waitsFor"]
            #expect(gap?["count"] == 2 && gap?["members"]?.elements?.count == 3)
        }
    }

    @Test("a member that has left or was removed keeps no vote", arguments: [true, false])
    func formerMember(hasLeft: Bool) async throws {
        try await Cluster.room(of: 3) { cluster in
            if hasLeft { try await cluster.ask(cluster.program(on: 2), "room.leave") }
            await cluster.machines[2].stop(.kill)
            try await cluster.run(for: .seconds(3))
            if !hasLeft {
                try await cluster.ask(cluster.program(on: 0), "room.remove", ["member": "cy"])
            }
            await cluster.machines[1].stop(.kill)
            #expect(try await cluster.sellsSeat(on: 0))
        }
    }
}
