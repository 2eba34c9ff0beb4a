import DaemonSimulator
import Huddle
import HuddleTesting
import MeshWire

/// Four small applications that use the library without any option, and record what it answers.
@MainActor
final class Shop {
    struct Seats: ReplicableState {
        struct Booking: Codable {
            let seat: Int
            let buyer: UInt64
        }
        struct Taken: Error {}

        var sold: [Booking] = []

        mutating func apply(_ booking: Booking) throws {
            guard !sold.contains(where: { $0.seat == booking.seat }) else { throw Taken() }
            sold.append(booking)
        }
    }

    /// What the keys of each application begin with.
    static let prefixes = ["seat/", "counter", "locked", "job/"]

    var history = ValueHistory()
    /// Whether a lock holder sometimes freezes its node for longer than its lease.
    var stallsHolders = true

    private let clock: SimulationClock
    private var random: SeededGenerator
    private var jobCount = 0
    private var isOpen = true

    init(in simulation: Simulation) {
        clock = simulation.clock
        random = SeededGenerator(seed: simulation.seed).stream("shop")
    }

    nonisolated static func session() async throws -> Session {
        try await Room.current().standingSession("shop")
    }

    /// Runs the applications on a member until it is gone or the shop is closed.
    func start(on member: SimulatedParticipant) async throws {
        try await member.run { @MainActor [self] in
            var seats: Replicated<Seats>?
            keepRunning(on: member) { [self] session in
                if seats == nil || seats?.failure != nil {
                    seats = try await session.replicate(Seats())
                }
                if let seats { try await book(seats) }
            }
            keepRunning(on: member) { [self] in try await increment($0.values) }
            keepRunning(on: member) { [self] in try await incrementUnderLock($0, on: member) }
            keepRunning(on: member) { [self] in try await workOnJob($0.values) }
        }
    }

    func close() { isOpen = false }

    /// Reads everything that the applications have written.
    func audit() async throws {
        let session = try await Self.session()
        try await read(session.replicate(Seats()))
        for key in ["counter", "locked"] + (0..<jobCount).map({ "job/\($0)" }) {
            _ = try await read(key, in: session.values)
        }
    }

    // MARK: The applications

    /// A seat is on sale for 15 s, so that both sides of a partition and successive laptops want it.
    private func book(_ seats: Replicated<Seats>) async throws {
        if random.happens(0.2) { return try await read(seats) }
        let seat = Int(clock.now.elapsed / .seconds(1.5)) + Int.random(in: 0...9, using: &random)
        let write = history.beginWrite("seat/\(seat)", after: 0, isConditional: true)
        try await record(write) { try await seats.submit(.init(seat: seat, buyer: write.value)) }
    }

    private func increment(_ values: Values) async throws {
        try await write("counter", after: read("counter", in: values), in: values)
    }

    private func incrementUnderLock(
        _ session: Session,
        on member: SimulatedParticipant
    ) async throws {
        try await session.withLock("locked", timeout: .seconds(15)) { @MainActor [self] _ in
            let count = try await read("locked", in: session.values)
            var pause = random.duration(in: .zero ... .milliseconds(300))
            if stallsHolders, random.happens(0.08) {
                pause = random.duration(in: .seconds(7) ... .seconds(10))
                member.pause(for: pause - .milliseconds(500))
            }
            // Like much real work, this does not notice that it was cancelled.
            let work = Task { [pause] in
                try await clock.sleep(for: pause)
                try await write("locked", after: count, isConditional: false, in: session.values)
            }
            try await work.value
        }
    }

    /// Queues a job, or claims a recent one and finishes it.
    private func workOnJob(_ values: Values) async throws {
        guard jobCount > 0, random.happens(0.6) else {
            jobCount += 1
            try await write("job/\(jobCount - 1)", after: 0, in: values)
            return
        }
        let key = "job/\(Int.random(in: max(0, jobCount - 4)..<jobCount, using: &random))"
        let job = try await read(key, in: values)
        guard ValueHistory.step(of: job) == 1 else { return }
        let claim = try await write(key, after: job, in: values)
        try await record(history.beginDeletion(key, expecting: claim)) {
            try await values.delete(key, if: .value(Array("\(claim)".utf8)))
        }
    }

    // MARK: Recording

    private func keepRunning(
        on member: SimulatedParticipant,
        _ application: @escaping @MainActor (Session) async throws -> Void
    ) {
        Task {
            while isOpen, !member.isGone {
                // The history has the outcome of whatever fails here.
                try? await application(Self.session())
                let pause = random.duration(in: .milliseconds(100) ... .seconds(2))
                guard (try? await clock.sleep(for: pause)) != nil else { return }
            }
        }
    }

    private func read(_ seats: Replicated<Seats>) async throws {
        let start = history.beginRead()
        let sold = try await seats.current().sold.map { ("seat/\($0.seat)", $0.buyer) }
        history.finishRead(
            prefix: "seat/",
            begunAt: start,
            values: Dictionary(uniqueKeysWithValues: sold)
        )
    }

    private func read(_ key: String, in values: Values) async throws -> UInt64 {
        let start = history.beginRead()
        let value = try await values.current(key).map { UInt64($0.text ?? "") ?? .max } ?? 0
        history.finishRead(of: key, begunAt: start, value: value)
        return value
    }

    @discardableResult
    private func write(
        _ key: String,
        after previous: UInt64,
        isConditional: Bool = true,
        in values: Values
    ) async throws -> UInt64 {
        let write = history.beginWrite(key, after: previous, isConditional: isConditional)
        let condition: Values.Expectation =
            previous == 0 ? .absent : .value(Array("\(previous)".utf8))
        try await record(write) {
            try await values.set(
                key,
                to: Array("\(write.value)".utf8),
                if: isConditional ? condition : .anything
            )
        }
        return write.value
    }

    private func record(_ write: ValueHistory.Write, _ call: () async throws -> Void) async throws {
        do {
            try await call()
            history.finish(write, .acknowledged)
        } catch {
            history.finish(write, Self.outcome(of: error))
            throw error
        }
    }

    private static func outcome(of error: any Error) -> ValueHistory.Outcome {
        switch error {
        case is Seats.Taken, ValueError.conflict: .conflict
        case ValueError.failed(let error), let error as HuddleError:
            error.mayTakeEffect ? .unknown : .refused
        default: .refused
        }
    }
}
