import MeshWire

/// A small application that keeps its state in the room's values.
protocol Application: Workload {
    /// What its keys begin with.
    var prefix: String { get }
}

/// Sells each seat to the first program that sets its key.
final class Booking: Application {
    let prefix: String = "seat/"

    private let values: ValueCommands
    private let ledger: Ledger

    init(_ values: ValueCommands, ledger: Ledger) {
        self.values = values
        self.ledger = ledger
    }

    /// A seat is on sale for 15 s, so that both sides of a partition and successive laptops want it.
    func act(on machine: Machine) {
        guard ledger.happens(0.06) else { return }
        let seat: Int = Int(ledger.now / .seconds(1.5)) + ledger.number(in: 0...9)
        values.write("\(prefix)\(seat)", after: 0, on: machine)
    }
}

/// Reads a counter, and increments it on the condition that it has not changed.
final class ConditionalCounter: Application {
    let prefix: String = "counter"

    private let values: ValueCommands
    private let ledger: Ledger

    init(_ values: ValueCommands, ledger: Ledger) {
        self.values = values
        self.ledger = ledger
    }

    func act(on machine: Machine) {
        guard ledger.happens(0.05) else { return }
        values.read(prefix, on: machine) { [self] count in
            if let count { values.write(prefix, after: count, on: machine) }
        }
    }
}

/// Queues jobs, claims each by a conditional write, and deletes it when it is finished.
final class JobQueue: Application {
    let prefix: String = "job/"

    private let values: ValueCommands
    private let ledger: Ledger
    private var jobCount: Int = 0

    init(_ values: ValueCommands, ledger: Ledger) {
        self.values = values
        self.ledger = ledger
    }

    func act(on machine: Machine) {
        if ledger.happens(0.025) {
            jobCount += 1
            values.write("\(prefix)\(jobCount)", after: 0, on: machine)
        }
        if ledger.happens(0.025) { work(on: machine) }
    }

    private func work(on machine: Machine) {
        values.list(prefix, on: machine) { [self] jobs in
            let queued: [String: UInt64] = jobs?.filter { ValueHistory.step(of: $1) == 1 } ?? [:]
            guard let (key, value) = queued.min(by: { $0.value < $1.value }) else { return }
            values.write(key, after: value, on: machine) { [self] claim in
                if let claim { values.delete(key, expecting: claim, on: machine) }
            }
        }
    }
}
