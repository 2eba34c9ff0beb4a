import HuddleConsole

/// The samples of a run's programs, a check that each of them ran without failing, and what they left untested.
struct ProgramResults {
    /// One start of one program on one node.
    private struct Launch {
        let node: Int
        let number: Int
        let start: Double
        /// The seconds that it took to become ready.
        var startup: Double?
        var end: Double?
        var hasFailed: Bool = false
    }

    private typealias Incident = (node: Int, time: Double, failure: ProgramFailure)

    /// A restarted program hangs if it is not ready after this long without a fault, or after three times
    /// its first start.
    private static let recoveryTime: Double = 5

    private(set) var samples: [Sample] = []
    private(set) var checks: [Check] = []
    private(set) var warnings: [String] = []
    /// Why a pass would prove nothing; a failure still counts.
    private(set) var doubts: [String] = []

    private let experiment: Experiment
    private var launches: [Launch] = []
    private var incidents: [[Incident]]
    /// The programs that have printed samples.
    private var measuring: Set<Int> = []
    /// The first node on which each program was killed by the lab's SIGTERM.
    private var cutShort: [Int: Int] = [:]

    init(_ records: [Record], of experiment: Experiment, history: RoomHistory) {
        self.experiment = experiment
        incidents = experiment.programs.map { _ in [] }
        for record in records { add(record) }
        for (number, program) in experiment.programs.enumerated() {
            for node in program.nodes { examineRestart(of: number, on: node, history) }
            checks.append(check(of: number))
        }
        for launch in launches
        where launch.end == nil && !experiment.programs[launch.number].isServer {
            doubts.append("the last output of \(subject(launch.number, launch.node)) is missing")
        }
        examineFaults(history)
        examineEnds()
    }

    /// Looks for programs that had no say in a run that nothing else judges.
    private mutating func examineEnds() {
        guard !experiment.isHistoryChecked, experiment.expectations.isEmpty else { return }
        for (number, node) in cutShort.sorted(by: <) {
            let message: String =
                "\(subject(number, node)) was stopped before it had finished, and nothing else judges the run; "
                + "give it more time, add 'check' or 'expect', or let it exit with 0 on SIGTERM"
            // A program that measures has given its result.
            if measuring.contains(number) {
                warnings.append(message)
            } else {
                doubts.append(message)
            }
        }
    }

    private func subject(_ number: Int, _ node: Int) -> String {
        "'\(experiment.programs[number].text.prefix(60))' on \(experiment.nodes.all[node])"
            .printable
    }

    private func lastLaunch(of number: Int, on node: Int) -> Int? {
        launches.lastIndex { $0.number == number && $0.node == node }
    }

    private mutating func add(_ record: Record) {
        switch record.event {
        case .sample(let metric, let value, let number):
            measuring.insert(number)
            samples.append(
                Sample(
                    time: record.time,
                    metric: metric,
                    value: value,
                    from: record.node,
                    flow: experiment.programs[number].name
                )
            )
        case .launched(let number):
            launches.append(Launch(node: record.node, number: number, start: record.time))
        case .programReady(let number, let seconds):
            if let index = lastLaunch(of: number, on: record.node) {
                launches[index].startup = seconds
            }
        case .programEnded(let number):
            if let index = lastLaunch(of: number, on: record.node) {
                launches[index].end = record.time
            }
        case .programFailed(let number, let failure):
            if let index = lastLaunch(of: number, on: record.node) {
                launches[index].hasFailed = true
            }
            incidents[number].append((record.node, record.time, failure))
        case .programCutShort(let number):
            if cutShort[number] == nil { cutShort[number] = record.node }
        case .serverGaveUp(let number):
            let time: String = significant(record.time)
            warnings.append(
                "\(subject(number, record.node)) ended at \(time) s after a disk error; it starts again when the fault ends"
            )
        case .historyCut(let number):
            warnings.append(
                "\(subject(number, record.node)) printed too much; the history omits lines from \(significant(record.time)) s"
            )
        default: break
        }
    }

    /// Looks whether a program has come back after the last restart of its node.
    private mutating func examineRestart(of number: Int, on node: Int, _ history: RoomHistory) {
        let program: Program = experiment.programs[number]
        guard let restart = history.lastRestart(of: node), restart < program.end else { return }
        let own: [Launch] = launches.filter { $0.number == number && $0.node == node }
        let launch: Launch? = own.last { $0.start >= restart }
        guard program.saysReady else {
            if launch == nil {
                warnings.append(
                    "\(subject(number, node)) did not start again after \(significant(restart)) s"
                )
            }
            return
        }
        guard launch?.startup == nil, launch?.hasFailed != true else { return }
        let calm: Double =
            program.end
            - history.faults.values.filter { $0.start < program.end }.map(\.end).reduce(
                restart,
                max
            )
        guard launch != nil, calm >= max(Self.recoveryTime, 3 * (own.first?.startup ?? 0)) else {
            return doubts.append(
                "\(subject(number, node)) was not ready again after its restart at \(significant(restart)) s; "
                    + "give it more time after the last fault, with 'duration' or 'quiet'"
            )
        }
        let failure: ProgramFailure = ProgramFailure(
            reason: "it did not become ready again within \(significant(calm)) s without faults",
            lastLines: [],
            isAtStart: false
        )
        incidents[number].append((node, program.end, failure))
    }

    /// Looks whether any fault has met a program; servers count only if there is nothing else.
    private mutating func examineFaults(_ history: RoomHistory) {
        let hasClients: Bool = experiment.programs.contains { !$0.isServer }
        let isTested: Bool = launches.contains { launch in
            experiment.programs[launch.number].isServer != hasClients
                && history.faults.values.contains { fault in
                    // A program that a fault has restarted starts only after that fault's end.
                    let isRestarted: Bool =
                        fault.stoppedNode == launch.node && fault.end <= launch.start
                    return isRestarted
                        || launch.start <= fault.end && fault.start <= launch.end ?? .infinity
                }
        }
        guard !isTested, !history.faults.isEmpty, !launches.isEmpty else { return }
        let message: String = "no fault met a running program"
        let judgesRoom: Bool = experiment.expectations.contains {
            !$0.metric.name.hasPrefix("program.")
        }
        if judgesRoom { warnings.append(message) } else { doubts.append(message) }
    }

    private func check(of number: Int) -> Check {
        let name: String = "'\(experiment.programs[number].text.prefix(60))' does not fail"
        let starts: Int = launches.count { $0.number == number }
        guard let (node, time, failure) = incidents[number].first else {
            let observed: String = starts > 0 ? "no failure" : "it never started"
            return Check(
                expectation: name,
                passed: starts > 0,
                observed: observed,
                observations: starts,
                cause: observed
            )
        }
        let more: Int = incidents[number].count - 1
        return Check(
            expectation: name,
            passed: false,
            observed: "\(experiment.nodes.all[node]) at \(significant(time)) s: \(failure.reason)"
                .printable
                + (more > 0 ? ", and \(more) more" : ""),
            observations: starts,
            output: failure.lastLines,
            cause: failure.reason,
            isAtStart: failure.isAtStart
        )
    }
}
