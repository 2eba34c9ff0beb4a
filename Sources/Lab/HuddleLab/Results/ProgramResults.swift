import HuddleConsole

/// The samples of a run's programs, and a check that each of them ran without failing.
struct ProgramResults {
    private(set) var samples: [Sample] = []
    private(set) var checks: [Check] = []
    private(set) var warnings: [String] = []

    init(_ records: [Record], of experiment: Experiment) {
        var starts: [Int] = experiment.programs.map { _ in 0 }
        var failures: [[(text: String, lastLines: [String])]] = experiment.programs.map { _ in [] }
        for record in records {
            switch record.event {
            case .sample(let metric, let value):
                samples.append(
                    Sample(time: record.time, metric: metric, value: value, from: record.node)
                )
            case .launched(let number): starts[number] += 1
            case .programFailed(let number, let reason, let lines):
                let place: String =
                    "\(experiment.nodes.all[record.node]) at \(significant(record.time)) s"
                failures[number].append(("\(place): \(reason)".printable, lines))
            case .historyCut(let number):
                warnings.append(
                    ("'\(experiment.programs[number].text.prefix(60))' on \(experiment.nodes.all[record.node]) printed too much; "
                        + "the history omits its lines from \(significant(record.time)) s")
                        .printable
                )
            default: break
            }
        }
        for (number, program) in experiment.programs.enumerated() {
            let (first, more) = (failures[number].first, failures[number].count - 1)
            checks.append(
                Check(
                    expectation: "'\(program.text.prefix(60))' does not fail",
                    passed: first == nil && starts[number] > 0,
                    observed: first.map { $0.text + (more > 0 ? ", and \(more) more" : "") }
                        ?? (starts[number] > 0 ? "no failure" : "it never started"),
                    observations: starts[number],
                    output: first?.lastLines
                )
            )
        }
    }
}
