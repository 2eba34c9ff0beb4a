import HuddleTesting
import Synchronization
import Testing

@Suite("Durations between clock ticks") struct ClockTests {
    private static let durations: [Duration] = [
        .zero, .seconds(-1.0 / 60), .seconds(1e-12), .seconds(1.0 / 60), .milliseconds(15),
        .seconds(100.0 / 3),
    ]
    private let simulation: Simulation = Simulation(seed: 1)

    @Test("a sleep ends at the next whole nanosecond", arguments: durations)
    func sleep(duration: Duration) async throws {
        let clock: SimulationClock = simulation.clock
        let slept: Duration = try await simulation.participant("A").run {
            try await clock.measure { try await clock.sleep(for: duration) }
        }
        #expect(slept >= duration && slept < max(duration, .zero) + .nanoseconds(1))
    }

    @Test("advancing wakes every task that sleeps for the same duration", arguments: durations)
    func advance(duration: Duration) async throws {
        final class Counter: Sendable { let value: Mutex<Int> = Mutex(0) }
        let woken: Counter = Counter()
        let clock: SimulationClock = simulation.clock
        try await simulation.participant("A").run {
            for _ in 0..<3 {
                Task {
                    try await clock.sleep(for: duration)
                    woken.value.withLock { $0 += 1 }
                }
            }
        }
        let start: Duration = simulation.elapsed
        await simulation.advance(by: duration)
        #expect(simulation.elapsed - start >= duration)
        #expect(woken.value.withLock { $0 } == 3)
    }

    @Test("an idle simulation settles within any limit", arguments: durations)
    func settle(duration: Duration) async throws {
        try await simulation.settle(within: duration)
    }
}
