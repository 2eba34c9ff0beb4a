import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire

/// Runs an experiment's `check` on the history of one run.
struct HistoryCheck {
    private static let timeLimit: Duration = .seconds(600)

    let command: [String]
    let workingFolder: String
    let seed: UInt64
    let names: [String]

    /// Passes the check `history.ndjson` of the folder, and keeps its output there as `check.txt`.
    func run(on history: History, in folder: String) async throws(Failure) -> Check {
        let name: String = "the check '\(command.joined(separator: " ").prefix(60))' passes"
        guard !history.isEmpty else {
            let reason: String = "the programs printed no JSON line"
            return Check(
                expectation: name,
                passed: false,
                observed: reason,
                observations: 0,
                cause: reason
            )
        }
        let log: String = "\(folder)/check.txt"
        let file: String = URL(filePath: "\(folder)/history.ndjson").path
        try? FileManager.default.removeItem(atPath: log)
        let opens: OpenWatch? = try? OpenWatch(file)
        var tree: CommandTree = try CommandTree(
            command + [file],
            in: workingFolder,
            environment: childEnvironment(setting: [
                "HUDDLE_SEED": "\(seed)", "HUDDLE_NODES": names.joined(separator: ","),
            ]),
            output: .file(log),
            errors: .file(log)
        )
        let outcome: Result<String?, Failure> = await Self.failure(of: &tree)
        tree.kill()
        while !tree.isOver {
            _ = tree.takeFailures()
            try? await Task.sleep(for: .milliseconds(2))
        }
        let failure: String? = try outcome.get()
        guard tree.isComplete else { throw Failure("lab", "the check's supervisor was killed") }
        return Check(
            expectation: name,
            passed: failure == nil,
            observed: failure ?? CommandTree.describe(0),
            observations: history.lines.count,
            output: failure == nil ? nil : Self.lastLines(of: log),
            cause: failure ?? "",
            isAtStart: failure != nil && opens?.hasBeenOpened == false
        )
    }

    /// Waits for the check and its process group, and returns why it failed.
    private static func failure(of tree: inout CommandTree) async -> Result<String?, Failure> {
        var deadline: Instant = SystemClock.now() + timeLimit
        while SystemClock.now() < deadline {
            do { try checkInterruption() } catch { return .failure(error) }
            if let reason = tree.takeFailures().first { return .success(reason) }
            if tree.isOver { return .success(nil) }
            if tree.hasMainExited {
                deadline = min(deadline, SystemClock.now() + CommandTree.settlingTime)
            }
            try? await Task.sleep(for: .milliseconds(10))
        }
        guard tree.hasMainExited else {
            return .success("it did not end within \(shown(timeLimit))")
        }
        return .success(
            tree.takeFailures().first ?? (tree.hasLeftoverWork ? CommandTree.leftoverWork : nil)
        )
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
