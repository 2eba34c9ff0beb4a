import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("An application that is upgraded one member at a time") struct UpgradeTests {
    private struct Old: ReplicableState {
        static let machineName = "notes"
        struct Note: Codable { let text: String }
        var notes: [Note] = []
        mutating func apply(_ note: Note) { notes.append(note) }
    }

    private struct New: ReplicableState {
        static let machineName = "notes"
        static let machineVersion: UInt32 = 2
        struct Note: Codable {
            let text: String
            var color: String?
        }
        var notes: [Note] = []
        mutating func apply(_ note: Note) { notes.append(note) }
    }

    @Test(
        "an old replica stops, keeps its offline commands, and goes on when it is upgraded",
        arguments: [1, 100],
        [false, true]
    )
    func offline(newCommands: Int, isUpgradedBeforeMerge: Bool) async throws {
        let stage = try await Stage(3, isDurable: true)
        let old = try await stage.run(2) { try await $0.replicate(Old()) }
        try await stage.wait { try await old.submit(.init(text: "first")) }
        await stage.isolate(2)
        try await stage.wait {
            for _ in 0..<60 { try await old.submit(.init(text: "offline"), mergeable: true) }
        }
        let waiting = try await stage.wait {
            Task { try await old.submit(.init(text: "final"), within: .seconds(300)) }
        }
        let new = try await stage.run(0) { try await $0.replicate(New()) }
        try await stage.wait {
            try await new.submit(.init(text: "new", color: "red"), times: newCommands)
        }

        if !isUpgradedBeforeMerge {
            try await stage.heal()
            #expect(old.failure?.kind == .upgradeNeeded)
            #expect(!old.state.notes.contains { $0.text == "new" })
            let failure = try await stage.failure { try await waiting.value }
            #expect(failure?.kind == .upgradeNeeded && failure?.mayTakeEffect == false)
            #expect(
                try await stage.failure {
                    _ = try await stage.members[2].node.room?.standingSession("test").replicate(
                        Old()
                    )
                }?.kind == .upgradeNeeded
            )
        }
        try await stage.restart(2)
        let upgraded = try await stage.run(2) { try await $0.replicate(New()) }
        try await stage.wait {
            try await upgraded.submit(.init(text: "later", color: "red"), mergeable: true)
        }
        try await stage.heal()

        for notes in [new.state.notes, upgraded.state.notes] {
            let counts = ["first", "offline", "new", "later", "final"].map { text in
                notes.count { $0.text == text }
            }
            #expect(counts == [1, 60, newCommands, 1, 0])
            #expect(notes.count { $0.color == "red" } == newCommands + 1)
        }
    }
}
