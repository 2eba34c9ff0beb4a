import Foundation
import Huddle
import HuddleClient
import HuddleTesting
import MeshCrypto
import Testing

@testable import DaemonSimulator

extension Cluster {
    /// Runs `body` in a room of five with default settings, whose last two members have just been cut off.
    fileprivate static func withMinority(
        _ body: @escaping @Sendable (Cluster) async throws -> Void
    ) async throws {
        try await room(of: 5) { cluster in
            try await cluster.ask(
                cluster.program(on: 0),
                "values.set",
                ["key": "k", "value": "old"]
            )
            try await cluster.run(for: .seconds(1))
            cluster.simulation.network.partition(groups: [[0, 1, 2], [3, 4]])
            try await cluster.run(for: .seconds(5))
            try await body(cluster)
        }
    }
}

@Suite("A side that is not primary, with default settings")
struct CutOffSideTests {
    @Test("its members start a chat, and it names those that it misses")
    func chat() async throws {
        try await Cluster.withMinority { cluster in
            let chat = try await cluster.ask(cluster.program(on: 3), "chat.send", ["text": "hello"])
            #expect(chat == ["delivered": ["pc5"], "missed": ["ada", "bob", "cy"]])
        }
    }

    @Test("a watch is outdated before it shows a write that was on its way", arguments: [0, 1, 2])
    func writeInDoubt(writer: Int) async throws {
        try await Cluster.room(of: 3) { cluster in
            let watcher = try cluster.program(on: writer)
            var events: [String] = []
            watcher.onEvent = { kind, _ in events.append(kind) }
            try await cluster.ask(watcher, "subscribe", ["topic": "values"])
            cluster.isolate(writer)
            try cluster.program(on: writer).ask("values.set", ["key": "k", "value": "v"])
            try await cluster.run(for: .seconds(8))
            #expect(events.first == "outdated")
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(8))
            #expect(events.last == "current")
        }
    }

    @Test("two programs on one machine exchange messages", arguments: ["room", "new"])
    func messages(session: String) async throws {
        try await Cluster.room(of: 3) { cluster in
            cluster.isolate(2)
            try await cluster.run(for: .seconds(5))
            let subscriber = try cluster.program(on: 2)
            var seen: [String] = []
            subscriber.onMessage = { seen.append(String(decoding: $0.payload, as: UTF8.self)) }
            try await cluster.ask(
                subscriber,
                "messages.subscribe",
                ["channel": "c", "session": .string(session), "local": true]
            )
            try cluster.program(on: 2).ask(
                "messages.publish",
                [
                    "channel": "c", "session": .string(session), "text": "here",
                    "confirm": "accepted",
                ]
            )
            try await cluster.run(for: .seconds(2))
            #expect(seen == ["here"])
        }
    }

    @Test("a file reaches the other member of the side")
    func file() async throws {
        try await Cluster.withMinority { cluster in
            let file = cluster.machines[3].folder.appending(path: "file")
            try Data("tea".utf8).write(to: file)
            try await cluster.ask(
                cluster.program(on: 3),
                "files.send",
                ["path": .string(file.path)]
            )
            try await cluster.run(for: .seconds(2))
            let copy = cluster.machines[4].downloads.appending(path: "file")
            #expect(try Data(contentsOf: copy) == Data("tea".utf8))
        }
    }

    @Test("members that become unreachable right after a join are soon shown as absent")
    func presence() async throws {
        try await Cluster.with(seed: 1, nodes: 3) { cluster in
            cluster.simulation.network.set(delay: .milliseconds(5))
            try await cluster.formRoom()
            cluster.isolate(2)
            let isAlone = try await cluster.run(for: .seconds(5)) {
                await Array(cluster.machines[2].members().values) == [false, false]
            }
            #expect(isAlone)
        }
    }

    @Test("it soon refuses writes and reads for good, but takes mergeable writes and local reads")
    func values() async throws {
        try await Cluster.withMinority { cluster in
            let program = try cluster.program(on: 3)
            let requests: [(String, KeyValuePairs<String, JSON?>)] = [
                ("values.set", ["key": "k", "value": "refused"]),
                ("values.set", ["key": "seat", "value": "refused", "ifAbsent": true]),
                ("values.delete", ["key": "k"]), ("values.get", ["key": "k"]), ("values.list", [:]),
            ]
            for (operation, fields) in requests {
                var answer: Program.Answer?
                program.ask(operation, fields) { answer = $0 }
                try await cluster.run(for: .seconds(4)) { answer != nil }
                guard case .failure(let failure)? = answer else {
                    Issue.record("\(operation) gets \(String(describing: answer))")
                    continue
                }
                #expect(failure.code == "suspended" && failure.mayTakeEffect != true)
            }
            let local = try await cluster.ask(program, "values.get", ["key": "k", "local": true])
            #expect(local["value"] == "old")
            try await cluster.ask(
                program,
                "values.set",
                ["key": "note", "value": "merged", "mergeable": true]
            )
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(10))
            let list = try await cluster.ask(cluster.program(on: 0), "values.list")
            #expect(list["values"]?.elements?.map { $0["value"]?.text } == ["old", "merged"])
        }
    }

    @Test("either of two laptops writes after the other has shut down", arguments: [0, 1])
    func handover(leaver: Int) async throws {
        try await Cluster.room(of: 2) { cluster in
            await cluster.machines[leaver].stop(.shutdown)
            await cluster.machines[leaver].waitForShutdown()
            let program = try cluster.program(on: 1 - leaver)
            try await cluster.ask(program, "values.set", ["key": "k", "value": "v"])
            #expect(try await cluster.ask(program, "status")["room"]?["isPrimary"] == true)
        }
    }

    @Test("either of two laptops writes while the other sleeps", arguments: [0, 1])
    func sleep(sleeper: Int) async throws {
        try await Cluster.room(of: 2) { cluster in
            await cluster.machines[sleeper].sleep(for: .seconds(20))
            let program = try cluster.program(on: 1 - sleeper)
            try await cluster.ask(program, "values.set", ["key": "k", "value": "v"])
            #expect(!cluster.machines[sleeper].isResponsive)
            try await cluster.run(for: .seconds(25))
            let read = try await cluster.ask(
                cluster.program(on: sleeper),
                "values.get",
                ["key": "k"]
            )
            #expect(read["value"] == "v")
        }
    }

    @Test("small applications get only final answers under random faults")
    func applications() async throws {
        let report = try await AppsRun(seed: 1, duration: .seconds(15)).run()
        #expect(report.violation?.detail == nil && report.checks > 100)
    }
}
