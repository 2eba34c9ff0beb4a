import MeshSimulator
import MeshWire

/// Adds up what a scenario asks for, with its loops multiplied out, and refuses too much.
struct ScenarioBudget {
    /// The most statements that a run carries out; a command counts once per node.
    static let maximumSteps: Int = 1_000_000
    /// The most words in one statement.
    static let maximumWords: Int = 256
    private static let maximumDepth: Int = 8
    private static let maximumBytes: Int = 1 << 30
    private static let maximumDays: Int = 7
    private static let maximumJumpDays: Int = 3650

    /// How often each node is restarted.
    private(set) var restarts: [Int] = Array(repeating: 0, count: Limits.members)
    /// How often the body of each open loop runs in all.
    private var loops: [Int] = []
    private var steps: Int = 0
    private var bytes: Int = 0
    private var time: Duration = .zero
    private var jumps: Duration = .zero

    private var iterations: Int { loops.last ?? 1 }

    /// Opens a loop of at most ``maximumSteps`` iterations.
    mutating func beginLoop(_ count: Int, every: Duration, line: Int) throws(ScenarioSyntaxError) {
        guard loops.count < Self.maximumDepth else {
            throw ScenarioSyntaxError(
                line: line,
                reason: "loops nest at most \(Self.maximumDepth) deep"
            )
        }
        let total: Int = iterations * count
        time += every * total
        try check(steps: max(steps, total), line: line)
        loops.append(total)
    }

    mutating func endLoop() { loops.removeLast() }

    /// Counts a statement once per iteration of the open loops.
    mutating func charge(_ action: Scenario.Action, line: Int) throws(ScenarioSyntaxError) {
        var count: Int = iterations
        switch action {
        case .after(let delay): time += delay * count
        case .command(let who, let verb, _, let answer):
            if case .nodes(let nodes) = who { count *= nodes.count }
            if case .unanswered(let delay)? = answer { time += delay * count }
            switch verb {
            case .put(_, let text, _), .compareAndSet(_, _, let text, _), .send(_, let text):
                bytes += text.utf8.count * min(count, Self.maximumSteps)
            default: break
            }
        case .network(.faults(let faults, _)):
            for case .jump(_, let jump) in faults { jumps += jump * count }
            for case .restart(let node) in faults { restarts[node] += iterations }
            if case .restart? = faults.first { count *= faults.count }
        case .repeated(let rounds, _, let body): if body.isEmpty { count *= rounds }
        case .at, .network, .expect, .never: break
        }
        steps += count
        try check(steps: steps, line: line)
    }

    private func check(steps: Int, line: Int) throws(ScenarioSyntaxError) {
        let excess: String
        if steps > Self.maximumSteps {
            excess = "carries out more than \(Self.maximumSteps) statements"
        } else if bytes > Self.maximumBytes {
            excess = "writes and sends more than \(Self.maximumBytes >> 30) GiB"
        } else if time > .seconds(Self.maximumDays * 86_400) {
            excess = "waits for more than \(Self.maximumDays) days"
        } else if jumps > .seconds(Self.maximumJumpDays * 86_400) {
            excess = "moves clocks by more than \(Self.maximumJumpDays) days"
        } else {
            return
        }
        throw ScenarioSyntaxError(
            line: line,
            reason: "with its loops, the scenario \(excess); use smaller numbers"
        )
    }
}
