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
        let reply: CheckSupervisor.Reply = try await ask(
            CheckSupervisor.Request(
                command: command + [URL(filePath: "\(folder)/history.ndjson").path],
                workingFolder: workingFolder,
                log: log
            )
        )
        return Check(
            expectation: name,
            passed: reply.passed,
            observed: reply.observed,
            observations: history.lines.count,
            output: reply.passed ? nil : Self.lastLines(of: log)
        )
    }

    /// Lets an agent run the check; it kills the check when its input closes, even if this process was killed.
    private func ask(
        _ request: CheckSupervisor.Request
    ) async throws(Failure) -> CheckSupervisor.Reply {
        let (input, output) = try (makePipe(), makePipe())
        defer { for end in [input.reading, output.reading, output.writing] { close(end) } }
        let agent: ChildProcess = try ChildProcess.start(
            ["lab", "agent"],
            environment: childEnvironment(setting: ["HUDDLE_SEED": "\(seed)"]),
            input: input.reading,
            output: .descriptor(output.writing),
            errors: .descriptor(output.writing)
        )
        writeLine(request, to: input.writing)
        let deadline: Instant = SystemClock.now() + Self.timeLimit
        var (isOpen, interruption): (Bool, Failure?) = (true, nil)
        while agent.reap() == nil {
            do { try checkInterruption() } catch { interruption = interruption ?? error }
            if interruption != nil || SystemClock.now() > deadline, exchange(&isOpen, with: false) {
                close(input.writing)
            }
            try? await Task.sleep(for: .milliseconds(10))
        }
        if isOpen { close(input.writing) }
        if let interruption { throw interruption }
        guard isOpen else {
            return .init(passed: false, observed: "it did not end within \(shown(Self.timeLimit))")
        }
        let hasOutput: Bool = waitReadable([output.reading], within: .zero) == [true]
        let line: Data = Data(hasOutput ? readSome(output.reading, limit: 4096) ?? [] : [])
        guard let reply = try? JSONDecoder().decode(CheckSupervisor.Reply.self, from: line) else {
            let message: String = String(decoding: line.prefix(300), as: UTF8.self)
            throw Failure("lab", "cannot run the check: \(message)".printable)
        }
        return reply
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
