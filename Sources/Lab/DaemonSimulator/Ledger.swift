import HuddleTesting
import MeshWire

/// The clock, the chance and the verdict that all parts of one run share.
final class Ledger {
    /// The rules that hold for every operation of a daemon.
    enum Rule: String {
        case order = "requests take effect in their order"
        case outcomes = "each recipient gets one true outcome"
        case subscriptions = "a subscriber gets every later publication"
        case gaps = "a subscriber hears of every gap"
        case noSharedFate = "an absent member halts nobody else"
        case locks = "a lock has one holder at a time, in order and with growing tokens"
        case presence = "an ephemeral value lasts as long as its owner"
        case quorum = "locks and writes work while most servers are up"
        case expiry = "a temporary member expires"
        case finality = "the answer to a write or a read is final"
        case progress = "applications work between faults and after them"
        case merges = "a merge loses nothing that was acknowledged"
    }

    var random: SeededGenerator
    /// The first breach of a rule.
    private(set) var violation: (rule: Rule, detail: String)?
    /// How many claims were checked.
    private(set) var checks: Int = 0

    private let simulation: Simulation
    private let trace: ((String) -> Void)?

    init(_ simulation: Simulation, trace: ((String) -> Void)?) {
        (self.simulation, self.trace) = (simulation, trace)
        random = SeededGenerator(seed: simulation.seed).stream("daemon")
    }

    var now: Duration { simulation.elapsed }

    func note(_ event: @autoclosure () -> String) {
        trace?("\(Int(now.milliseconds)) ms  \(event())")
    }

    func require(_ holds: Bool, _ rule: Rule, _ detail: @autoclosure () -> String) {
        checks += 1
        guard !holds, violation == nil else { return }
        violation = (rule, "at \(Int(now.milliseconds)) ms, \(detail())")
    }

    func happens(_ probability: Double) -> Bool { random.happens(probability) }

    func number(in range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }

    func seconds(_ range: ClosedRange<Double>) -> Duration {
        random.duration(in: .seconds(range.lowerBound) ... .seconds(range.upperBound))
    }

    func pick<Element>(_ elements: [Element]) -> Element? { elements.randomElement(using: &random) }
}
