import Foundation
import HuddleConsole
import HuddleLab
import MeshSimulator
import MeshWire

/// `huddle sim --figures`: what the design's goals name, measured over many trials each.
enum SimFigures {
    /// The sizes of rooms, unless one is asked for.
    static let sizes = [2, 3, 5, 16, 64]
    /// The size for which the design says what a quiet room may send.
    static let quietSize = 8

    /// Some lines of the table and the batches behind them.
    private struct Part {
        var trial: FigureTrial
        var nodes: Int
        var network: FigureNetwork
        /// Whether only the traffic is asked for.
        var isTraffic = false
        var batches: [FigureBatch] = []

        var figures: [Figure] {
            isTraffic ? [.memberPackets, .leaderPackets] : trial.figures
        }
    }

    /// Prints the table and answers the exit code: 1 if a goal was missed.
    static func run(_ options: SimOptions) -> Int32 {
        let parts = parts(options)
        let batches = parts.flatMap(\.batches)
        if !options.isJSON { Terminal.print(head(options.trials)) }
        var rest = parts[...]
        var result = FigureBatch.Result()
        var count = 0
        var missed = 0
        Parallel.inOrder(0...UInt64(batches.count - 1), jobs: options.jobs) {
            batches[Int($0)].run()
        } body: { more in
            result.add(more)
            count += 1
            guard let part = rest.first, count == part.batches.count else { return }
            for figure in part.figures {
                let samples = result.samples[figure] ?? .init()
                let row = FigureRow(
                    figure,
                    nodes: part.nodes,
                    part.network,
                    samples,
                    stuck: result.stuck
                )
                if !row.isKept { missed += 1 }
                Terminal.print(options.isJSON ? json(row) : line(row))
            }
            rest.removeFirst()
            result = FigureBatch.Result()
            count = 0
        }
        if !options.isJSON {
            Terminal.print(missed == 0 ? "\nall goals met" : "\n\(missed) goal(s) missed")
        }
        return missed == 0 ? 0 : 1
    }

    private static func parts(_ options: SimOptions) -> [Part] {
        var parts: [Part] = []
        for nodes in options.nodes.map({ [$0] }) ?? sizes {
            for network in FigureNetwork.all {
                parts += FigureTrial.allCases.map {
                    Part(trial: $0, nodes: nodes, network: network)
                }
            }
        }
        if options.nodes == nil {
            parts.append(
                Part(trial: .quiet, nodes: quietSize, network: .loss(0), isTraffic: true)
            )
        }
        for place in parts.indices {
            let part = parts[place]
            parts[place].batches = FigureBatch.batches(
                part.trial,
                nodes: part.nodes,
                part.network,
                // Of what never changes, a few are as good as many.
                trials: part.isTraffic ? min(50, options.trials) : options.trials
            )
        }
        return parts
    }

    private static func head(_ trials: Int) -> String {
        """
        Simulated, \(trials) trials per row: p50 / p99 / max, then the goal for p50 / p99.
        One-way delay is \(range) ms; commits are measured with a round-trip time of 2 ms.
        An idle room is observed for 60 s per trial (20 s at n = 16, 4 s at n = 64).

        """
    }

    private static var range: String {
        let delay = FigureNetwork.delay
        return "\(significant((delay.mean - delay.jitter).milliseconds)) to "
            + significant((delay.mean + delay.jitter).milliseconds)
    }

    private static func title(_ figure: Figure) -> String {
        switch figure {
        case .failover: "leader killed, next write"
        case .outage: "  outage at one member"
        case .leave: "leader leaves, next write"
        case .heal: "partition healed, one view"
        case .join: "late join, 1 MB, usable"
        case .commit: "write at the leader"
        case .write: "write at a member"
        case .falseViews: "false view changes"
        case .memberPackets: "control packets, member"
        case .leaderPackets: "control packets, leader"
        }
    }

    private static func line(_ row: FigureRow) -> String {
        let samples = row.samples
        var line = "n=\(row.nodes)".padded(6) + "\(row.network)".padded(13)
        line += title(row.figure).padded(27)
        if row.figure == .falseViews {
            line += "\(samples.count) in \(significant(samples.hours)) h".padded(34)
        } else {
            let three = [50, 99, 100].map { significant(samples.percentile($0)) }
            line += "\(three.joined(separator: " / ")) \(row.figure.unit)".padded(24)
            line += "of \(samples.values.count)".padded(10)
        }
        if row.stuck > 0 { line += "\(row.stuck) timed out  " }
        if let goal = row.goal {
            let median = goal.median.map { significant($0) + " / " } ?? ""
            line += "goal \(median)\(significant(goal.most))".padded(16)
        }
        if row.goal != nil || !row.isKept { line += row.isKept ? "met" : "MISSED" }
        while line.hasSuffix(" ") { line.removeLast() }
        return line
    }

    private static func json(_ row: FigureRow) -> String {
        var object: [String: Any] = [
            "figure": row.figure.rawValue,
            "nodes": row.nodes,
            "network": "\(row.network)",
            "unit": row.figure.unit,
            "stuck": row.stuck,
            "kept": row.isKept,
        ]
        let samples = row.samples
        if row.figure == .falseViews {
            object["count"] = samples.count
            object["hours"] = samples.hours
        } else {
            object["count"] = samples.values.count
            for percent in [50, 99] { object["p\(percent)"] = samples.percentile(percent) }
            object["max"] = samples.percentile(100)
        }
        if let goal = row.goal {
            object["goalP50"] = goal.median
            object["goalP99"] = goal.most
        }
        let data = try? JSONSerialization.data(withJSONObject: object, options: [.sortedKeys])
        // Only numbers and texts stand in the object, so this cannot fail.
        return data.flatMap { String(data: $0, encoding: .utf8) } ?? "{}"
    }
}
