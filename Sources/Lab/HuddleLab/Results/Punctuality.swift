import HuddleConsole
import MeshFaults
import MeshWire

/// Finds out whether the machines kept the times that a run requested.
struct Punctuality {
    /// Delays that make the figures less accurate.
    private(set) var warnings: [String] = []
    /// Delays that make the run invalid.
    private(set) var problems: [String] = []

    init(_ records: [Record], of experiment: Experiment, links: LinkSchedule) {
        var stalls: [[Double]] = experiment.nodes.all.map { _ in [] }
        var latest: (fault: Fault, delay: Double)?
        for record in records {
            if case .stalled(let seconds) = record.event { stalls[record.node].append(seconds) }
            guard case .began(let index) = record.event else { continue }
            let fault: Fault = experiment.timeline.faults[index]
            let delay: Double = record.time - fault.start
            // The nodes change their links by their own clocks.
            guard fault.kind != .link, delay > 0.25 else { continue }
            if delay > latest?.delay ?? 0 { latest = (fault, delay) }
            if record.time > experiment.duration {
                problems.append(
                    "\(Self.subject(fault)) began after the end of the run; the machine is too busy"
                )
            }
        }
        if let (fault, delay) = latest {
            warnings.append("\(Self.subject(fault)) began \(significant(delay)) s late")
        }
        let totals: [Double] = stalls.map { $0.reduce(0, +) }
        guard let worst = totals.max(), let node = totals.firstIndex(of: worst) else { return }
        let mean: Double = 1000 * worst / max((experiment.duration - worst) / Agent.tick, 1)
        let shortest: Double = links.conditions.values.map(\.delay.milliseconds).min() ?? 0
        guard mean > max(5, shortest / 5) else { return }
        warnings.append(
            "the machine was too busy to keep the requested delays: the timers of \(experiment.nodes.all[node]) were "
                + "\(significant(mean)) ms late on average, and up to \(significant(1000 * (stalls[node].max() ?? 0))) ms"
        )
    }

    private static func subject(_ fault: Fault) -> String {
        "the \(fault.kind.rawValue) at \(significant(fault.start)) s"
    }
}
