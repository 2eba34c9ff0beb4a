import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleLab
import HuddleMeasurement

/// What `huddle ping` and `huddle perf` share: the request, and the choice of output.
struct Measurement {
    enum Format { case text, json, csv }

    let format: Format
    private let invocation: Invocation

    init(_ invocation: Invocation) throws(Failure) {
        guard !invocation.wantsJSON || !invocation.has("--csv") else {
            throw .usage(
                "--json and --csv are mutually exclusive",
                command: invocation.command.name
            )
        }
        self.invocation = invocation
        format = invocation.wantsJSON ? .json : invocation.has("--csv") ? .csv : .text
    }

    /// Passes each sample to `body`, and returns the exit code of a signal that ended the run early.
    func run(_ plan: ProbePlan, _ body: (ProbeSample) -> Void) throws(Failure) -> Int32? {
        try plan.validate()
        let client: ControlClient = try invocation.connect()
        _ = try client.send(.probe(plan: plan))
        // The node reports every probe by its timeout, so a longer silence means that it is stuck.
        let limit: Duration = plan.timeout + .milliseconds(plan.intervalMilliseconds + 15_000)
        do throws(Failure) {
            while let line = try client.nextEvent(within: limit) {
                if let error = line.header.error { throw error }
                guard line.header.event != nil else { return nil }
                body(try line.decode())
            }
        } catch {
            guard error.code == "stopped" else { throw error }
            return error.exit
        }
        throw Failure("timeOut", "the node stopped reporting", exit: ExitCode.unreachable)
    }

    /// Prints a record in the chosen format; one without `csv` is left out of a CSV table.
    func print(_ record: some Encodable, text: String, csv: [String]? = nil) {
        switch format {
        case .text: Terminal.print(text)
        case .json: Terminal.print(JSON(encoding: record).description)
        case .csv: if let csv { Terminal.print(csv.joined(separator: ",")) }
        }
    }
}

/// The distribution of round-trip times, in milliseconds.
struct Percentiles: Encodable {
    let min: Double
    let p50: Double
    let p95: Double
    let p99: Double
    /// `nil` with fewer than 1,000 samples.
    let p999: Double?
    let max: Double

    init?(_ samples: [Double]) {
        let sorted: [Double] = samples.sorted()
        guard let first = sorted.first, let last = sorted.last else { return nil }
        func value(_ statistic: Statistic) -> Double { statistic.value(ofSorted: sorted) ?? last }
        (min, p50, p95, p99, max) = (first, value(.p50), value(.p95), value(.p99), last)
        p999 = Statistic.p999.value(ofSorted: sorted)
    }

    var text: String {
        let values: String = [min, p50, p95, p99, max].map { decimals($0, 2) }.joined(
            separator: " / "
        )
        let tail: String = p999.map { ", p999 = \(decimals($0, 2)) ms" } ?? ""
        return "min / p50 / p95 / p99 / max = \(values) ms\(tail)"
    }
}
