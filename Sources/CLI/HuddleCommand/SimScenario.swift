import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleLab
import MeshScenarios
import MeshSimulator
import MeshWire

/// `huddle sim --scenario`: scenarios, told to the end or to what is not so.
enum SimScenario {
    private struct Told: Sendable {
        var report: ScenarioReport
        /// What is not so, the transcript below the scenario included.
        var failure: ScenarioFailure?
        var time: Duration
        /// The statements that passed, and the recorded transcript if it matched.
        var checks: [ScenarioCheck]
    }

    /// Prints the transcript of one, a line for each of several; answers the exit code.
    ///
    /// Throws unless every file holds a scenario; none is told before all are read.
    static func run(_ options: SimOptions) throws(Failure) -> Int32 {
        var files: [String] = []
        for place in options.scenarios { files += try self.files(at: place) }
        var read: [(file: String, scenario: Scenario)] = []
        for file in files {
            let scenario = try SimCommand.parse(file, Scenario.init(parsing:))
            // Of a folder, the long ones are told only where that is asked for.
            let isNamed = options.scenarios.contains(file)
            if isNamed || options.isLong || !scenario.isLong { read.append((file, scenario)) }
        }
        guard !read.isEmpty else {
            throw .usage("all scenarios are marked as long", hint: "add --long", command: "sim")
        }
        let scenarios = read
        var failures = 0
        var number = 0
        Parallel.inOrder(
            0...UInt64(scenarios.count - 1),
            jobs: options.jobs,
            { tell(scenarios[Int($0)].scenario) },
            isLast: { options.endsAtFailure && $0.failure != nil },
            body: { told in
                let (file, scenario) = scenarios[number]
                number += 1
                if options.rewrites, scenario.transcript != nil, told.report.failure == nil {
                    if !rewrite(file, scenario, told, isJSON: options.isJSON) { failures += 1 }
                } else {
                    if options.isJSON {
                        print(json(told, file))
                    } else {
                        show(told, file, isAlone: scenarios.count == 1)
                    }
                    if told.failure != nil { failures += 1 }
                }
            }
        )
        if scenarios.count > 1, !options.isJSON {
            let verdict = failures == 0 ? "all passed" : "\(failures) failed"
            print("verdict: \(scenarios.count) scenarios, \(verdict)")
        }
        return failures == 0 ? 0 : 1
    }

    private static func tell(_ scenario: Scenario) -> Told {
        let clock = ContinuousClock()
        let begin = clock.now
        let report = scenario.run()
        let failure = report.failure ?? scenario.difference(from: report.transcript)
        let transcript: ScenarioCheck? = failure == nil ? scenario.transcriptCheck : nil
        return Told(
            report: report,
            failure: failure,
            time: clock.now - begin,
            checks: report.checks + (transcript.map { [$0] } ?? [])
        )
    }

    private static func show(_ told: Told, _ file: String, isAlone: Bool) {
        let report = told.report
        let name: String = report.name.printable
        if isAlone || told.failure != nil {
            for line in report.transcript { print(line.printable) }
        }
        guard let failure = told.failure else {
            for check in isAlone ? told.checks : [] {
                let count: String = observations(check.observations)
                print("line \(check.line) passed on \(count): \(check.statement.printable)")
            }
            let seconds = Int(report.simulated.milliseconds / 1000)
            let time = Int(told.time.milliseconds)
            let count: String = observations(told.checks.reduce(0) { $0 + $1.observations })
            let trace = hexadecimal(report.traceHash)
            print("\(name)  ok  \(seconds) s in \(time) ms  \(count)  trace \(trace)")
            return
        }
        print("\(name)  FAILED  \(file.printable):\(failure.line)")
        print("  statement: \(failure.statement.printable)")
        print("  observed: \(failure.reason.printable)")
        print("  rests on: \(observations(failure.observations))")
    }

    private static func observations(_ count: Int) -> String {
        "\(count) observation\(count == 1 ? "" : "s")"
    }

    /// One JSON object for one scenario; `isWritten` is the outcome of `--rewrite`.
    private static func json(_ told: Told, _ file: String, isWritten: Bool? = nil) -> JSON {
        let checks: [JSON] = told.checks.map { check in
            .record([
                "line": JSON.count(check.line), "statement": JSON.string(check.statement),
                "observations": JSON.count(check.observations),
            ])
        }
        let failure: JSON? = told.failure.map { failure in
            .record([
                "line": JSON.count(failure.line), "statement": JSON.string(failure.statement),
                "observed": JSON.string(failure.reason),
                "observations": JSON.count(failure.observations),
            ])
        }
        return .record([
            "scenario": JSON.string(told.report.name), "file": JSON.string(file),
            "ok": JSON.bool(isWritten ?? (told.failure == nil)),
            "trace": JSON.string(hexadecimal(told.report.traceHash)),
            "simulatedSeconds": JSON.number(told.report.simulated.milliseconds / 1000),
            "observations": JSON.count(told.checks.reduce(0) { $0 + $1.observations }),
            "checks": JSON.array(checks), "failure": isWritten == nil ? failure : Optional.none,
            "written": isWritten.map(JSON.bool),
        ])
    }

    /// Returns whether the file was written.
    private static func rewrite(
        _ file: String,
        _ scenario: Scenario,
        _ told: Told,
        isJSON: Bool
    ) -> Bool {
        let text = scenario.text(transcript: told.report.transcript)
        var problem: String?
        do {
            try Data(text.utf8).write(to: URL(filePath: file), options: .atomic)
        } catch {
            problem = error.localizedDescription
        }
        let outcome: String = problem.map { "not written: \($0)" } ?? "written"
        if isJSON {
            print(json(told, file, isWritten: problem == nil))
        } else {
            print("\(told.report.name)  \(outcome)".printable)
        }
        return problem == nil
    }

    /// The file itself, or the files of a folder that end in `.txt`, by name.
    private static func files(at place: String) throws(Failure) -> [String] {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: place) else {
            return [place]
        }
        let files = names.filter { $0.hasSuffix(".txt") }.sorted()
        guard !files.isEmpty else {
            throw .usage("'\(place)' contains no .txt files", command: "sim")
        }
        return files.map { URL(filePath: place).appending(path: $0).relativePath }
    }
}
