import Huddle
import HuddleTesting
import MeshWire

@testable import TicketOffice

/// A ticket office whose counters compete for the same seats under faults.
@MainActor
final class OfficeDay {
    enum Form: CaseIterable {
        case stateMachine, arbiter
    }

    static let length = Duration.seconds(12)

    private let form: Form
    private let policy: PartitionPolicy
    private let disks: Int
    private let simulation: Simulation
    private let books = Books()
    private var random: SeededGenerator
    private var counters: [String: any Counter] = [:]
    private var cashBooks: [String: ArbiterCounter.CashBook] = [:]
    private var customers = 0
    private var isOpen = true

    /// Only the first `disks` machines are durable members.
    init(_ form: Form, policy: PartitionPolicy, seed: UInt64, disks: Int = .max) {
        self.disks = disks
        self.form = form
        self.policy = policy
        simulation = Simulation(seed: seed, policy: policy)
        random = SeededGenerator(seed: seed)
    }

    func run(machines: Int, under schedule: [ScheduledFault]) async throws {
        do {
            try await trade(machines: machines, under: schedule)
            try await passNight()
        } catch {
            await close()
            throw error
        }
        await close()
    }

    private func trade(machines: Int, under schedule: [ScheduledFault]) async throws {
        simulation.network.set(delay: .milliseconds(5), jitter: .milliseconds(2))
        for number in 0..<machines {
            _ = try await simulation.participant("m\(number)", isDurable: number < disks)
        }
        try await simulation.settle(within: .seconds(10))
        // The last counter opens late, perhaps in a partition.
        for (number, machine) in simulation.participants.enumerated() {
            try await open(
                on: machine,
                after: number == machines - 1 ? .milliseconds(draw(8000)) : .zero
            )
        }
        try await simulation.inject(schedule) { try await open(on: $0) }
        await simulation.advance(by: .seconds(2))
        try await open(on: simulation.participant("late", isDurable: true))
        await simulation.advance(by: .seconds(1))
        isOpen = false
        await simulation.advance(by: .seconds(3))
        try await simulation.settle(within: .seconds(60))

        for (number, machine) in simulation.participants.filter({ !$0.isGone }).enumerated() {
            let sale = Seats.Sale(seat: -1 - number, buyer: "last \(number)")
            guard let counter = counters[machine.name],
                try await machine.run({ await counter.sell(sale) })
            else {
                throw Violation(
                    description: "\(machine.name) cannot sell after the faults: \(books.complaints)"
                )
            }
            books.guaranteed.append(sale)
        }
        try await simulation.settle(within: .seconds(10))
        if policy != .available { books.guaranteed += books.confirmed }
        try books.audit(counters.values.map(\.owners))
    }

    /// The power fails while no counter is busy, so nothing may be lost under either policy.
    private func passNight() async throws {
        let machines = simulation.participants.filter { !$0.isGone }
        for machine in machines { await machine.cutPower() }
        var restarted: [SimulatedParticipant] = []
        for machine in machines { restarted.append(try await simulation.restart(machine)) }
        try await simulation.settle(within: .seconds(60))
        let counter = try await restarted[0].run { [first = restarted[0]] in
            try await self.makeCounter(on: first)
        }
        await simulation.advance(by: .milliseconds(100))
        try books.audit([counter.owners] + counters.values.map(\.owners))
    }

    private func close() async {
        for machine in simulation.participants { await machine.kill() }
        await simulation.advance(by: .seconds(1))
        counters = [:]
    }

    private func open(on machine: SimulatedParticipant, after delay: Duration = .zero) async throws
    {
        counters[machine.name] = nil
        let start = simulation.elapsed + delay
        try await machine.run { @MainActor [self] in
            Task {
                while isOpen, !machine.isGone, simulation.elapsed < start { await sleep(100) }
                while !machine.isGone {
                    if let counter = try? await makeCounter(on: machine) {
                        counters[machine.name] = counter
                        for _ in 0..<2 { Task { await serve(at: counter, on: machine) } }
                        return
                    }
                    await sleep(200)
                }
            }
        }
    }

    private func makeCounter(on machine: SimulatedParticipant) async throws -> any Counter {
        let session = try await Room.current().standingSession("tickets")
        guard form == .arbiter else { return try await MachineCounter(session, books: books) }
        let cashBook = cashBooks[machine.name] ?? ArbiterCounter.CashBook()
        cashBooks[machine.name] = cashBook
        return ArbiterCounter(session, books: books, cashBook: cashBook) { [self] in
            if isOpen, draw(40) == 0 { await sleep(draw(900)) }
        }
    }

    private func serve(at counter: any Counter, on machine: SimulatedParticipant) async {
        while isOpen, !machine.isGone {
            customers += 1
            // Everybody wants one of the few seats that have just gone on sale.
            let sale = Seats.Sale(
                seat: Int(simulation.elapsed / .milliseconds(100)) + draw(4),
                buyer: "c\(customers)"
            )
            if await counter.sell(sale) { books.confirmed.append(sale) }
            await sleep(20 + draw(500))
        }
    }

    private func draw(_ bound: UInt64) -> Int { Int(random.next() % bound) }

    private func sleep(_ milliseconds: Int) async {
        try? await simulation.clock.sleep(for: .milliseconds(milliseconds))
    }
}
