import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("A state machine after a merge")
struct MachineMergeTests {
    @Test(
        "the loser's commands follow the winner's, and a program that starts later hears of a reversal"
    )
    func replay() async throws {
        let stage = try await Stage(3, .available, isDurable: true)
        let accounts = try await stage.replicas(Account(balance: 10))
        await stage.isolate(2)
        try await stage.wait {
            try await accounts[0].submit(.add(-7))
            try await accounts[2].submit(.add(-8))
            try await accounts[2].submit(.add(100))
        }
        // The merge needs no program on the losing side.
        await stage.members[2].cutPower()
        try await stage.restart(2)
        try await stage.heal()
        #expect(accounts[1].reversals().drain().map(\.command) == [.add(-8)])
        try await stage.wait { try await accounts[0].submit(.large, times: 20) }
        let restarted = try await stage.run(2) { try await $0.replicate(Account()) }
        #expect(restarted.state.balance == 123)
        #expect(
            restarted.reversals().drain().map(\.id) == accounts[1].reversals().drain().map(\.id)
        )
    }

    @Test("a side without a disk confirms no command of a stored machine")
    func sideWithoutDisk() async throws {
        let stage = try await Stage(1, .available, isDurable: true)
        try await stage.add()
        let accounts = try await stage.replicas(Account())
        await stage.isolate(1, waiting: 0)
        for mayApply in [true, false] {
            let error = try await stage.failure {
                try await accounts[1].submit(.add(1), within: .seconds(3))
            }
            #expect(error?.mayTakeEffect == mayApply)
        }
        try await stage.heal()
        #expect(try await stage.wait { try await accounts[1].submit(.add(10)) } == 11)
    }

    @Test("a refusal on the losing side is not applied later")
    func refusal() async throws {
        let stage = try await Stage(3, .available)
        let accounts = try await stage.replicas(Account())
        await stage.isolate(2)
        await #expect(throws: Account.Overdrawn()) {
            try await stage.wait { try await accounts[2].submit(.add(-1)) }
        }
        try await stage.wait { try await accounts[0].submit(.add(5)) }
        try await stage.heal()
        #expect(accounts.map(\.state.balance) == [5, 5, 5])
    }

    @Test(
        "a command that ran on both sides counts once, and is reported if only the loser accepted it",
        arguments: [1, 8]
    )
    func duplicate(amount: Int) async throws {
        let stage = try await Stage(3, .available)
        let accounts = try await stage.replicas(Account(balance: 10))
        for sender in stage.members[..<2] {
            stage.simulation.network.partition(from: sender, to: stage.members[2])
        }
        try await stage.wait { try await accounts[0].submit(.add(-7)) }
        #expect(try await stage.wait { try await accounts[2].submit(.add(-amount)) } == 10 - amount)
        try await stage.heal()
        #expect(accounts.allSatisfy { $0.state.balance == (amount == 1 ? 2 : 3) })
        #expect(
            accounts[2].reversals().drain().map { $0.reason.hasPrefix("the other side") }
                == (amount == 1 ? [] : [true])
        )
    }

    @Test("a command that requires the primary gets its result only there", arguments: [0.0, 2])
    func final(delay: Double) async throws {
        let stage = try await Stage(3, .available)
        let accounts = try await stage.replicas(Account())
        await stage.isolate(2, waiting: delay)
        let call = try await stage.start(2) { _ in
            try await accounts[2].submit(.add(1), requiringPrimary: true)
        }
        await stage.advance(2)
        try await stage.wait { try await accounts[0].submit(.add(10), requiringPrimary: true) }
        try await stage.heal()
        #expect(try await stage.wait { try await call.value } == 11)
    }

    @Test(
        "a machine that began on the losing side, or on both, keeps all commands",
        arguments: [false, true]
    )
    func startedApart(onBoth: Bool) async throws {
        let stage = try await Stage(3, .available)
        await stage.isolate(2)
        let loser = try await stage.run(2, in: "new") { try await $0.replicate(Account()) }
        try await stage.wait { try await loser.submit(.add(1)) }
        try await stage.run(0, in: "new") {
            if onBoth { try await $0.replicate(Account()).submit(.add(10)) }
        }
        try await stage.heal()
        #expect(try await stage.wait { try await loser.submit(.add(100)) } == (onBoth ? 111 : 101))
    }

    @Test("a side takes 1.5 MiB of commands and refuses more, and the merge applies them all")
    func longPartition() async throws {
        let stage = try await Stage(3, .available)
        let accounts = try await stage.replicas(Account())
        await stage.isolate(2)
        try await stage.wait { try await accounts[0].submit(.large, times: 20) }
        let error = try await stage.failure { try await accounts[2].submit(.large, times: 120) }
        #expect(error?.kind == .refused && error?.mayTakeEffect == false)
        let confirmed = accounts[2].state.balance
        #expect((97...98).contains(confirmed))
        try await stage.heal()
        await stage.advance(5)
        #expect(accounts.map(\.state.balance) == Array(repeating: 20 + confirmed, count: 3))
        #expect(accounts.allSatisfy { $0.reversals().drain().isEmpty })
    }

    @Test("two offline users who meet first keep all their commands")
    func offlineUsersMeet() async throws {
        let stage = try await Stage(5, isDurable: true)
        let accounts = try await stage.replicas(Account())
        let members = stage.members
        stage.simulation.network.partition([members[3]], [members[4]])
        await stage.advance(2)
        try await stage.wait {
            for _ in 0..<90 {
                for account in accounts[3...] { try await account.submit(.large, mergeable: true) }
            }
        }
        stage.simulation.network.partition(Array(members[3...]))
        await stage.advance(10)
        #expect(accounts.map(\.state.balance) == [0, 0, 0, 180, 180])
        try await stage.heal()
        await stage.advance(5)
        #expect(accounts.allSatisfy { $0.state.balance == 180 })
    }

    @Test("an old replica stops at a newer command that a merge brings")
    func newerCommand() async throws {
        struct NewAccount: ReplicableState {
            static let machineName = Account.machineName
            static let machineVersion: UInt32 = 2
            var balance = 0
            var balances: Set<Int> = []
            var ballast = ""
            mutating func apply(_: Account.Command) { balance += 1000 }
        }
        let stage = try await Stage(3)
        let old = try await stage.run(0) { try await $0.replicate(Account()) }
        let new = try await stage.run(2) { try await $0.replicate(NewAccount()) }
        await stage.isolate(2)
        try await stage.wait { try await new.submit(.add(1), mergeable: true) }
        try await stage.heal()
        #expect(old.failure?.kind == .upgradeNeeded && old.state.balance == 0)
        #expect(new.state.balance == 1000)
    }

    @Test("a late program gets the newest 256 reversals, and the others as conflicts")
    func manyReversals() async throws {
        let stage = try await Stage(2, .available)
        let accounts = try await stage.replicas(Account(balance: 300))
        await stage.isolate(1)
        try await stage.wait {
            try await accounts[0].submit(.add(-300))
            try await accounts[1].submit(.add(-1), times: 300)
        }
        try await stage.heal()
        #expect(accounts[1].reversals().drain().count { $0.command != nil } == 300)
        try await stage.wait { try await accounts[0].submit(.add(1)) }
        let late = try await stage.run(0) { try await $0.replicate(Account()).reversals().drain() }
        #expect(late.map(\.count) == [44] + Array(repeating: 1, count: 256))
        let conflicts = try await stage.run(0) { _ in try await Room.current().conflicts }
        let recovered = try accounts[0].recover(from: conflicts).commands
        #expect(recovered == Array(repeating: .add(-1), count: 44))
    }
}
