import Foundation
import Huddle
import HuddleClient
import HuddleTesting
import MeshCrypto
import MeshFaults
import Testing

@testable import DaemonSimulator

@Suite("Daemons in virtual time")
struct DaemonTests {
    @Test("a seed gives the same run each time, and another seed another")
    func determinism() async throws {
        var traces: [UInt64] = []
        for seed: UInt64 in [3, 3, 4] {
            let report = try await DaemonRun(seed: seed, nodes: 2, duration: .seconds(10)).run()
            #expect(report.violation?.detail == nil && report.checks > 20)
            traces.append(report.trace)
        }
        #expect(traces[0] == traces[1] && traces[0] != traces[2])
    }

    @Test("the first chat line and the first file include a member that takes seconds to join")
    func distantMember() async throws {
        try await Cluster.room(of: 3) { cluster in
            let slow = try LinkConditions(parsing: "delay 1200ms")
            for index in 0...1 { cluster.simulation.network.set(slow, between: index, and: 2) }
            try await cluster.run(for: .seconds(20))
            let program = try cluster.program(on: 0)
            let chat = try await cluster.ask(program, "chat.send", ["text": "first"])
            #expect(chat == ["delivered": ["bob", "cy"], "missed": []])
            let file = cluster.machines[0].folder.appending(path: "file")
            try Data("tea".utf8).write(to: file)
            let reply = try await cluster.ask(program, "files.send", ["path": .string(file.path)])
            #expect(reply["file"]?.outcomes.map { $0.prefix(2) } == ["bo", "cy"])
        }
    }

    @Test("a member that has left a majority room while cut off can join it again")
    func returnWithKeptDatabase() async throws {
        try await Cluster.room(of: 3) { cluster in
            cluster.isolate(2)
            try await cluster.run(for: .seconds(5))
            let program = try cluster.program(on: 2)
            #expect(try await cluster.ask(program, "room.leave")["keptDatabase"] != .none)
            cluster.isolate(nil)
            let invite = try await cluster.ask(cluster.program(on: 0), "invite.open")
            try await cluster.ask(program, "room.join", ["target": invite["link"]])
            try await cluster.ask(program, "values.set", ["key": "k", "value": "v"])
            #expect(try await cluster.ask(program, "status")["room"]?["policy"] == "majority")
        }
    }

    @Test("a member whose departure nobody confirms keeps its vote", arguments: [0, 1])
    func unconfirmedDeparture(leaver: Int) async throws {
        try await Cluster.room(of: 2) { cluster in
            let (program, other) = try (
                cluster.program(on: leaver), cluster.program(on: 1 - leaver)
            )
            cluster.isolate(leaver)
            #expect(try await cluster.ask(program, "room.leave")["keptDatabase"] != .none)
            cluster.isolate(nil)
            let invite = try await cluster.ask(other, "invite.open")
            try await cluster.ask(program, "room.join", ["target": invite["link"]])
            try await cluster.run(for: .seconds(10))
            try await cluster.ask(other, "values.set", ["key": "k", "value": "v"])
            #expect(try await cluster.ask(program, "room.leave")["keptDatabase"] == .none)
        }
    }

    @Test("a member that joins a suspended room with its kept database is in it after a restart")
    func returnToSuspendedRoom() async throws {
        try await Cluster.room(of: 4) { cluster in
            for index in 0...1 { await cluster.machines[index].stop(.kill) }
            try await cluster.run(for: .seconds(5))
            let program = try cluster.program(on: 3)
            #expect(try await cluster.ask(program, "room.leave")["keptDatabase"] != .none)
            let invite = try await cluster.ask(cluster.program(on: 2), "invite.open")
            try await cluster.ask(program, "room.join", ["target": invite["link"]])
            try await cluster.run(for: .seconds(1))

            await cluster.machines[3].stop(.kill)
            for index in [3, 0, 1] { try await cluster.machines[index].start() }
            try await cluster.run(for: .seconds(15))
            let status = try await cluster.ask(cluster.program(on: 3), "status")
            #expect(status["room"]?["phase"] == "joined")
        }
    }

    @Test("a member that wakes from a long pause reconnects to one that has given it up meanwhile")
    func wakingWithOldPackets() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 1), cluster.program(on: 2))
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            // It finds cy's last packets when it wakes, but not cy's CLOSE.
            cluster.machines[1].pause(for: .seconds(40))
            try await cluster.run(for: .seconds(5))
            cluster.isolate(2)
            try await cluster.run(for: .seconds(36))
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(20))
            let receipt = try await cluster.ask(
                publisher,
                "messages.publish",
                ["channel": "c", "text": "awake", "to": ["cy"]]
            )
            #expect(receipt.outcomes == ["cy received"])
        }
    }

    @Test("a recipient's progress survives a merge that replaces the file session")
    func progressAfterMerge() async throws {
        try await Cluster.room(of: 3) { cluster in
            await cluster.machines[2].stop(.kill)
            try await cluster.run(for: .seconds(2))
            cluster.isolate(0)
            try await cluster.machines[2].start()
            try await cluster.run(for: .seconds(10))
            for index in 0...1 {
                let file = cluster.machines[index].folder.appending(path: "file\(index)")
                try Data("tea".utf8).write(to: file)
                let program = try cluster.program(on: index)
                try await cluster.ask(program, "files.send", ["path": .string(file.path)])
            }
            try await cluster.run(for: .seconds(2))
            for isolated in [2, nil] {
                cluster.isolate(isolated)
                try await cluster.run(for: .seconds(10))
            }
            let files = try await cluster.ask(cluster.program(on: 1), "files.list")["files"]
            let own = files?.elements?.first { $0["isLocal"] == true }
            #expect(own?.outcomes == ["ada complete", "cy complete"])
        }
    }

    @Test("a successor does not confirm what a hung subscriber has taken")
    func replacedSubscriber() async throws {
        try await Cluster.room(of: 2) { cluster in
            let (hung, successor) = try (cluster.program(on: 1), cluster.program(on: 1))
            try await cluster.ask(
                hung,
                "messages.subscribe",
                ["channel": "c", "acknowledge": true]
            )
            var outcomes: [String] = []
            try cluster.program(on: 0).ask(
                "messages.publish",
                ["channel": "c", "text": "job", "confirm": "processed"]
            ) { outcomes = (try? $0.get())?.outcomes ?? [] }
            try await cluster.run(for: .seconds(2))
            try await cluster.ask(successor, "messages.subscribe", ["channel": "c"])
            hung.close()
            try await cluster.run(for: .seconds(2))
            #expect(outcomes == ["bob noSubscriber"])
        }
    }

    @Test("one-shot sessions make room for others, unless they have values or a subscriber")
    func oneShotSessions() async throws {
        try await Cluster.room(of: 2) { cluster in
            let program = try cluster.program(on: 0)
            try await cluster.ask(
                program,
                "messages.subscribe",
                ["session": "read", "channel": "c"]
            )
            for number in 0..<20 {
                let name: JSON = "s\(number)"
                try await cluster.ask(
                    program,
                    "messages.publish",
                    ["session": name, "channel": "c", "text": ""]
                )
                guard number == 0 else { continue }
                try await cluster.ask(
                    program,
                    "values.set",
                    ["session": name, "key": "k", "value": "v"]
                )
            }
            let chat = try await cluster.ask(program, "chat.send", ["text": "still there"])
            #expect(chat["delivered"] == ["bob"])
            let value = try await cluster.ask(program, "values.get", ["session": "s0", "key": "k"])
            #expect(value["value"] == "v")
            let sessions = try await cluster.ask(program, "sessions")["sessions"]?.elements ?? []
            #expect(sessions.contains { $0["activity"] == "huddle.read" })
            #expect(sessions.count <= 9, "unused sessions end once the room has more than eight")
        }
    }
}
