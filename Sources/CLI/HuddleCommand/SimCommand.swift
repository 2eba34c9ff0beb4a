import Foundation
import Huddle
import HuddleConsole
import HuddleLab
import HuddleText
import MeshSimulator
import MeshWire

/// `huddle sim`: seeds through the simulator, on all cores, printed in their order.
enum SimCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let options = try SimOptions(invocation)
        if let layer = options.daemonLayer { return try await SimDaemon.run(layer, options) }
        if !options.scenarios.isEmpty { return try SimScenario.run(options) }
        if let path = options.script { return play(try parse(path, RunScript.init(parsing:))) }
        if options.explores { return SimExplore.run(options) }
        if let seed = options.replay { return replay(seed, options) }
        return options.showsFigures ? SimFigures.run(options) : sweep(options)
    }

    private static func replay(_ seed: UInt64, _ options: SimOptions) -> Int32 {
        let report = options.layer.run(options.run(seed)) { print($0) }
        print(SimReport.line(report))
        guard report.violation != nil else { return 0 }
        print(SimReport.failure(report, options))
        print(SimShrink.text(report, options))
        return 1
    }

    /// Reads and parses a scenario or script file; `-` is standard input.
    static func parse<T>(_ path: String, _ parser: (String) throws -> T) throws(Failure) -> T {
        guard let descriptor = path == "-" ? 0 : openForReading(path),
            let bytes = try? FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
                .readToEnd() ?? Data()
        else { throw .usage("cannot read '\(path)': \(systemMessage(errno))", command: "sim") }
        // Comments may be in any character set.
        let text = Charset.decode(Array(bytes)).replacing(/\r\n|\r/, with: "\n")
        do {
            return try parser(text)
        } catch {
            throw .usage("\(path): \(error)", command: "sim")
        }
    }

    private static func play(_ script: RunScript) -> Int32 {
        let report = script.run { print($0) }
        print(SimReport.line(report))
        guard report.violation != nil else { return 0 }
        print(SimReport.violation(report))
        return 1
    }

    private static func sweep(_ options: SimOptions) -> Int32 {
        var failures = 0
        var count = 0
        forEachReport(options) { report in
            count += 1
            print(options.isJSON ? SimReport.json(report) : SimReport.line(report))
            if report.violation != nil {
                failures += 1
                if !options.isJSON {
                    print(SimReport.failure(report, options))
                    // One is enough to begin with; the replay of any other shrinks that one.
                    if failures == 1 { print(SimShrink.text(report, options)) }
                }
            }
        }
        if !options.isJSON {
            print(
                "\(count) seeds, \(failures == 0 ? "every invariant held" : "\(failures) failed")"
            )
        }
        return failures == 0 ? 0 : 1
    }

    /// Runs the seeds on all cores and hands the reports out in the order of the seeds, to the end or,
    /// if that is asked for, to the first failure.
    static func forEachReport(_ options: SimOptions, _ body: (RunReport) -> Void) {
        Parallel.inOrder(
            options.seeds,
            jobs: options.jobs,
            { options.layer.run(options.run($0)) },
            isLast: { options.endsAtFailure && $0.violation != nil },
            body: body
        )
    }
}
