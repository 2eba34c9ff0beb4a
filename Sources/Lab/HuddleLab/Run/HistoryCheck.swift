import Foundation
import Glibc
import Huddle
import HuddleConsole
import MeshNet
import MeshWire

/// Runs an experiment's `check` on the history of one run.
struct HistoryCheck {
    private static let timeLimit: Duration = .seconds(600)

    let command: [String]
    let workingFolder: String
    let seed: UInt64

    /// Passes the check `history.ndjson` of the folder, and keeps its output there as `check.txt`.
    func run(on history: History, in folder: String) async throws(Failure) -> Check {
        let name: String = "the check '\(command.joined(separator: " ").prefix(60))' passes"
        guard !history.isEmpty else {
            return Check(
                expectation: name,
                passed: false,
                observed: "the programs printed no JSON line",
                observations: 0
            )
        }
        let log: String = "\(folder)/check.txt"
        try? FileManager.default.removeItem(atPath: log)
        let child: ChildProcess = try ChildProcess.start(
            command: command + [URL(filePath: "\(folder)/history.ndjson").path],
            in: workingFolder,
            environment: childEnvironment(setting: ["HUDDLE_SEED": "\(seed)"]),
            output: .file(log),
            errors: .file(log)
        )
        let status: Int32? = try await wait(for: child)
        return Check(
            expectation: name,
            passed: status == 0,
            observed: status.map(ChildProcess.describe)
                ?? "it did not end within \(shown(Self.timeLimit))",
            observations: history.lines.count,
            output: status == 0 ? nil : Self.lastLines(of: log)
        )
    }

    /// Returns the exit status, or `nil` if the time is over; nothing of the check runs on.
    private func wait(for child: ChildProcess) async throws(Failure) -> Int32? {
        defer { child.signalGroup(SIGKILL) }
        let deadline: Instant = SystemClock.now() + Self.timeLimit
        while SystemClock.now() < deadline {
            if let status = child.reap() { return status }
            try checkInterruption()
            try? await Task.sleep(for: .milliseconds(10))
        }
        return nil
    }

    private static func lastLines(of path: String) -> [String] {
        guard let file = FileHandle(forReadingAtPath: path), let size = try? file.seekToEnd() else {
            return []
        }
        try? file.seek(toOffset: size - min(size, 1 << 16))
        let tail: Data = (try? file.readToEnd()) ?? Data()
        return tail.split(separator: 0x0a).suffix(20).map {
            String(decoding: $0.prefix(300), as: UTF8.self)
        }
    }
}

/// Throws a failure with the code `stopped` after a signal, or if the task is cancelled.
func checkInterruption() throws(Failure) {
    try Signals.check()
    if Task.isCancelled { throw Failure("stopped", "stopped") }
}
