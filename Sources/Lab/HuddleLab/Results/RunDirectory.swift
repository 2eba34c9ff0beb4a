import Foundation
import Huddle
import HuddleClient
package import HuddleConsole

/// The folder that receives the results of an experiment.
package struct RunDirectory: Sendable {
    package let path: String

    package init(_ path: String) { self.path = path }

    /// Creates the folder and deletes earlier results, so that a run that breaks off leaves no verdict.
    package func prepare() throws(Failure) {
        try create()
        let names: [String] = [
            "result.json", "junit.xml", "report.html", "samples.csv", "summary.csv",
            "events.ndjson",
            "history.ndjson", "check.txt",
        ]
        for name in names { try delete(name) }
    }

    /// Deletes a file of the folder, if it exists.
    func delete(_ name: String) throws(Failure) {
        guard FileManager.default.fileExists(atPath: "\(path)/\(name)") else { return }
        do {
            try FileManager.default.removeItem(atPath: "\(path)/\(name)")
        } catch {
            throw Failure("file", "cannot replace \(path)/\(name): \(error.localizedDescription)")
        }
    }

    /// Deletes the programs' data that an earlier run has left.
    func deleteData(of names: [String]) throws(Failure) {
        for name in names { try delete(RunFiles.fileName(of: name, "data")) }
    }

    func copyContents(of other: RunDirectory) throws(Failure) {
        for name in (try? FileManager.default.contentsOfDirectory(atPath: other.path)) ?? [] {
            try delete(name)
            do {
                try FileManager.default.copyItem(
                    atPath: "\(other.path)/\(name)",
                    toPath: "\(path)/\(name)"
                )
            } catch {
                throw Failure("file", "cannot write \(path)/\(name): \(error.localizedDescription)")
            }
        }
    }

    /// Deletes a temporary folder with its contents.
    func remove() { try? FileManager.default.removeItem(atPath: path) }

    /// Creates the folder, so that a bad path fails before the experiment runs.
    func create() throws(Failure) {
        try? FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        if let reason = whyNotWritable(path) {
            throw Failure("file", "cannot write to \(path): \(reason)", exit: ExitCode.usage)
        }
    }

    /// Writes `result.json` last, so that it stands for a complete folder.
    package func write(_ result: ExperimentResult) throws(Failure) {
        try? FileManager.default.removeItem(atPath: "\(path)/result.json")
        try write(CSV.samples(result), to: "samples.csv")
        if result.runs.count > 1 { try write(CSV.summary(result), to: "summary.csv") }
        try write(Self.events(result), to: "events.ndjson")
        try write(Report(result).html, to: "report.html")
        try write(result.summary)
    }

    func write(_ summary: ExperimentSummary) throws(Failure) {
        try write(Self.junit(summary), to: "junit.xml")
        try write(Self.json(summary, isPretty: true) + "\n", to: "result.json")
    }

    package func write(_ text: String, to name: String) throws(Failure) {
        try write(Data(text.utf8), to: name)
    }

    func write(_ data: Data, to name: String) throws(Failure) {
        do {
            try data.write(to: URL(filePath: "\(path)/\(name)"), options: .atomic)
        } catch {
            throw Failure("file", "cannot write \(path)/\(name): \(error.localizedDescription)")
        }
    }

    package func readSummary() throws(Failure) -> ExperimentSummary {
        guard let data = FileManager.default.contents(atPath: "\(path)/result.json"),
            let summary = try? JSONDecoder().decode(ExperimentSummary.self, from: data)
        else {
            throw Failure(
                "file",
                "\(path) has no readable result.json",
                hint: "pass a folder that 'huddle lab run --out' wrote",
                exit: ExitCode.usage
            )
        }
        return summary
    }

    package static func json(_ value: some Encodable, isPretty: Bool = false) -> String {
        let encoder: JSONEncoder = JSONEncoder()
        encoder.outputFormatting = [
            .sortedKeys, .withoutEscapingSlashes, isPretty ? .prettyPrinted : [],
        ]
        let text: String = String(decoding: (try? encoder.encode(value)) ?? Data(), as: UTF8.self)
        // The encoder escapes only the C0 controls, but a terminal acts on others too.
        return text.unicodeScalars.reduce(into: "") { safe, scalar in
            if scalar.value < 0x7f || String(scalar).printable.unicodeScalars.count == 1 {
                safe.unicodeScalars.append(scalar)
            } else {
                safe += "\\u" + ("000" + String(scalar.value, radix: 16)).suffix(4)
            }
        }
    }

    private static func events(_ result: ExperimentResult) -> String {
        let lines: [String] = result.runs.flatMap { run in
            run.history.events.map { event in
                let line: JSON = [
                    "t_ns": JSON(encoding: Int64(event.time * 1e9)),
                    "run": .string(run.result.label),
                    "event": .string(event.kind),
                    "node": .string(result.experiment.nodes.all[event.node]),
                    "detail": .string(event.detail),
                ]
                return line.description + "\n"
            }
        }
        return lines.joined()
    }

    private static func junit(_ summary: ExperimentSummary) -> String {
        let suites: [String] = summary.runs.map { run in
            let name: String = [summary.name, run.label].filter { !$0.isEmpty }.joined(
                separator: ": "
            ).escaped
            func testCase(_ title: String, _ element: String, _ message: String?) -> String {
                let body: String = message.map { "<\(element) message=\"\($0.escaped)\"/>" } ?? ""
                return
                    "    <testcase classname=\"\(name)\" name=\"\(title.escaped)\">\(body)</testcase>\n"
            }
            let cases: [String] =
                [testCase("the requested faults happen", "error", run.problems.first)]
                + run.expectations.map {
                    testCase(
                        $0.expectation,
                        "failure",
                        $0.passed
                            ? nil
                            : (["\($0.observed) (\($0.support))"] + ($0.output ?? [])).joined(
                                separator: " | "
                            )
                    )
                }
            let failures: Int = run.expectations.count { !$0.passed }
            return
                "  <testsuite name=\"\(name)\" tests=\"\(cases.count)\" failures=\"\(failures)\" "
                + "errors=\"\(min(run.problems.count, 1))\">\n\(cases.joined())  </testsuite>\n"
        }
        return
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n\(suites.joined())</testsuites>\n"
    }
}

extension String {
    /// The text as it must be written in HTML and XML.
    var escaped: String {
        let entities: [Unicode.Scalar: String] = [
            "&": "&amp;", "<": "&lt;", ">": "&gt;", "\"": "&quot;", "\u{fffe}": "", "\u{ffff}": "",
        ]
        return printable.unicodeScalars.map { entities[$0] ?? String($0) }.joined()
    }
}
