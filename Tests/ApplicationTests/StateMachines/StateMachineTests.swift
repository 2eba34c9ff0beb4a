import Huddle
import HuddleTesting
import Observation
import Testing

@MainActor
@Suite("A replicated state machine")
struct StateMachineTests {
    @Test(
        "a command returns its result, and a refusal changes nothing",
        arguments: [PartitionPolicy.available, .majority]
    )
    func results(policy: PartitionPolicy) async throws {
        let stage = try await Stage(2, policy)
        let accounts = try await stage.replicas(Account())
        #expect(try await stage.wait { try await accounts[1].submit(.add(5)) } == 5)
        await #expect(throws: Account.Overdrawn()) {
            try await stage.wait { try await accounts[0].submit(.add(-6)) }
        }
        #expect(try await stage.wait { try await accounts[0].submit(.add(-1)) } == 4)
        #expect(try await stage.wait { try await accounts[1].current().balance } == 4)
    }

    @Test("the state is observable, and its stream begins with the present value")
    func observation() async throws {
        let stage = try await Stage(2)
        let account = try await stage.run(0) { try await $0.replicate(Account(balance: 3)) }
        let states = try await stage.run(1) { try await $0.replicate(Account()).states() }
        #expect(states.drain().map(\.balance) == [3])
        try await confirmation { changed in
            withObservationTracking {
                _ = account.state
            } onChange: {
                changed()
            }
            try await stage.wait { try await account.submit(.add(1)) }
        }
        await stage.advance(1)
        #expect(states.drain().map(\.balance) == [4])
    }

    @Test("commands count once under loss and the leader's crash")
    func exactlyOnce() async throws {
        let stage = try await Stage(3)
        let accounts = try await stage.replicas(Account())
        stage.simulation.network.set(loss: 0.1, delay: .milliseconds(5), duplicate: 0.1)
        var writers: [Task<Void, any Error>] = []
        for index in [1, 1, 2] {
            writers.append(
                try await stage.start(index) { _ in
                    try await accounts[index].submit(.add(1), times: 50)
                }
            )
        }
        await stage.advance(0.3)
        await stage.members[0].kill()
        for writer in writers { try await stage.wait { try await writer.value } }
        #expect(try await stage.wait { try await accounts[1].current().balance } == 150)
        #expect(accounts.map(\.failure?.kind) == [.stopped, nil, nil])
    }

    @Test("a durable member keeps the state without the program, beyond the log's window")
    func keptWithoutCode() async throws {
        let stage = try await Stage(1, isDurable: true)
        try await stage.add()
        try await stage.run(1, in: "bank") {
            try await $0.replicate(Account()).submit(.large, times: 40)
            #expect(await $0.log.entries.count <= 16)
            try await $0.leave()
        }
        try await stage.cutPowerAndRestartAll()
        #expect(
            try await stage.run(1, in: "bank") { try await $0.replicate(Account()).state.balance }
                == 40
        )
    }

    @Test(
        "a minority's calls say whether they may apply, and its replica rejoins after a long absence"
    )
    func minority() async throws {
        let stage = try await Stage(3)
        let accounts = try await stage.replicas(Account())
        await stage.isolate(2, waiting: 0)
        #expect(
            try await stage.failure { try await accounts[2].submit(.add(1)) }?.mayTakeEffect == true
        )
        #expect(
            try await stage.failure { try await accounts[2].submit(.add(10)) }?.mayTakeEffect
                == false
        )
        try await stage.heal()
        // The cut has lost the first command, and a final one is not sent again once its caller has gone.
        #expect(try await stage.wait { try await accounts[2].submit(.add(100)) } == 100)
    }

    @Test("a replica stops when its participant leaves")
    func leaving() async throws {
        let stage = try await Stage(2)
        let accounts = try await stage.replicas(Account())
        try await stage.run(1) { try await $0.leave() }
        try await stage.wait { for await _ in accounts[1].states() {} }
        #expect(
            try await stage.failure { try await accounts[1].submit(.add(1)) }?.kind == .noSession
        )
    }

    @Test("a state that depends on more than its commands is noticed")
    func divergence() async throws {
        struct Dice: ReplicableState {
            var rolls: [Set<Int>] = []
            mutating func apply(_: Int) { rolls.append([.random(in: 0...Int.max)]) }
        }
        let stage = try await Stage(2)
        let dice = try await stage.replicas(Dice())
        try await stage.wait { try await dice[0].submit(0, times: 30) }
        #expect(dice[1].failure?.kind == .diverged)
    }

    @Test("a replica stops at a command that it cannot decode, and at a later version")
    func versions() async throws {
        struct Old: ReplicableState {
            static let machineName = "Account"
            var balance = 0
            mutating func apply(_ amount: Int) { balance += amount }
        }
        struct New: ReplicableState {
            static let machineName = "Account"
            static let machineVersion: UInt32 = 2
            var balance = 0
            mutating func apply(_: Account.Command) { balance += 1 }
        }
        let stage = try await Stage(3)
        let account = try await stage.run(0) { try await $0.replicate(Account()) }
        let old = try await stage.run(1) { try await $0.replicate(Old()) }
        try await stage.wait { try await account.submit(.add(1)) }
        await stage.advance(1)
        #expect(old.failure?.kind == .coding)
        try await stage.run(2) { try await $0.replicate(New()).submit(.add(1)) }
        #expect(account.failure?.kind == .upgradeNeeded && account.state.balance == 1)
    }

    @Test("a log has one use")
    func misuse() async throws {
        struct Other: ReplicableState {
            func apply(_: Int) {}
        }
        let stage = try await Stage(1)
        let bank = try await stage.run(0) { $0 }
        _ = try await stage.replicas(Account())
        #expect(try await stage.failure { try await bank.log.append([]) }?.kind == .refused)
        #expect(try await stage.failure { _ = try await bank.replicate(Other()) }?.kind == .refused)
        let plain = try await stage.run(0, in: "plain") { $0 }
        try await stage.wait { try await plain.log.append([]) }
        #expect(
            try await stage.failure { _ = try await plain.replicate(Other()) }?.kind == .refused
        )
    }
}
