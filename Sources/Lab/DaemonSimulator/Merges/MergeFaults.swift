import Huddle
import HuddleTesting
import MeshWire

/// Splits a room, heals it, and aims another fault at the transfer or the merge that follows.
final class MergeFaults {
    /// What a fault waits for.
    private enum Moment: CaseIterable {
        /// Some time after a large transfer has begun.
        case transfer
        /// The first member has a view with a member of the other side, which the others may still lack.
        case merge
    }

    private let cluster: Cluster
    private let ledger: Ledger
    private let imports: OfflineImports
    private var stopped: [Machine] = []

    init(in cluster: Cluster, imports: OfflineImports) {
        self.cluster = cluster
        ledger = cluster.ledger
        self.imports = imports
    }

    func runRound(isLarge: Bool) async throws {
        let machines: [Machine] = cluster.machines.shuffled(using: &ledger.random)
        let isOff: Bool = ledger.happens(0.2)
        if isOff { await stop(machines[0]) } else { split(machines) }
        try await work(for: ledger.seconds(1...3))
        if isLarge {
            if !isOff, ledger.happens(0.3) { imports.contest(machines[0], machines[1]) }
            for machine in machines where ledger.happens(0.4) { imports.add(on: machine) }
        }
        try await work(for: ledger.seconds(0...3))
        // The sides of a contested import must not see each other's values before they write their own.
        try await cluster.run(for: .seconds(120), isActive: true, addsFaults: false) {
            imports.isSettled
        }
        try await repair()
        for _ in 0..<ledger.number(in: 0...3) {
            try await wait(for: ledger.pick(Moment.allCases) ?? .merge)
            try await strike(machines)
        }
        try await work(for: ledger.seconds(0...6))
    }

    func repair() async throws {
        ledger.note("the network heals")
        cluster.simulation.network.heal()
        for machine in exchange(&stopped, with: []) { try await machine.start() }
    }

    private func work(for duration: Duration) async throws {
        try await cluster.run(for: duration, isActive: true, addsFaults: false)
    }

    /// Puts the first two machines on different sides.
    private func split(_ machines: [Machine]) {
        var sides: [[Int]] = [[machines[0].index], [machines[1].index], []]
        for machine in machines.dropFirst(2) {
            sides[ledger.number(in: 0...2)].append(machine.index)
        }
        ledger.note("the sides are \(sides)")
        cluster.simulation.network.partition(groups: sides.filter { !$0.isEmpty })
    }

    private func stop(_ machine: Machine) async {
        await machine.stop(ledger.pick([.kill, .powerCut, .shutdown]) ?? .kill)
        stopped.append(machine)
    }

    private func strike(_ machines: [Machine]) async throws {
        let duration: Duration = ledger.seconds(ledger.happens(0.1) ? 12...40 : 0.3...5)
        let target: Machine = machines[ledger.number(in: 0...1)]
        switch ledger.number(in: 0...9) {
        case 0...1: await stop(target)
        case 2: target.pause(for: duration)
        default: split(machines)
        }
        try await work(for: duration + Cluster.tick)
        try await repair()
    }

    private func wait(for moment: Moment) async throws {
        let sizes: [Int] = await viewSizes()
        let end: Duration = ledger.now + .seconds(15)
        var nextStep: Duration = ledger.now
        while ledger.now < end, ledger.violation == nil {
            if ledger.now >= nextStep {
                try await cluster.step(isActive: true, addsFaults: false)
                nextStep = ledger.now + Cluster.tick
                if moment == .transfer, await isTransferring() {
                    return try await work(for: ledger.seconds(0...2))
                }
            }
            let present: [Int] = await viewSizes()
            if present.allSatisfy({ $0 == present.count }) || zip(sizes, present).contains(where: <)
            {
                return
            }
            try await cluster.simulation.clock.sleep(for: .milliseconds(4))
        }
    }

    private func viewSizes() async -> [Int] {
        var sizes: [Int] = []
        for machine in cluster.machines {
            let view: RoomView? = machine.isResponsive ? await machine.node?.room?.view : nil
            sizes.append(view?.members.count ?? 1)
        }
        return sizes
    }

    private func isTransferring() async -> Bool {
        for machine in cluster.machines where machine.isResponsive {
            if await machine.node?.read(\.stay.primary.transfer) != nil { return true }
        }
        return false
    }
}
