import Foundation
import Glibc
import Huddle
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// Runs an experiment's `check` inside an agent process.
///
/// An agent adopts orphans, so it learns what becomes of work that the check leaves in the background.
final class CheckSupervisor: Sendable {
    /// What the runner sends in place of a plan.
    struct Request: Codable, Sendable {
        let command: [String]
        let workingFolder: String
        /// The file that receives the check's output.
        let log: String
    }

    /// The agent's only line of output.
    struct Reply: Codable, Sendable {
        let passed: Bool
        let observed: String
    }

    private let running: Mutex<ChildProcess?> = Mutex(nil)

    /// Waits for the check and all processes of its group; none of them runs on afterwards.
    func run(_ request: Request) async throws(Failure) -> Reply {
        let child: ChildProcess = try running.withLock { running throws(Failure) in
            let child: ChildProcess = try ChildProcess.start(
                command: request.command,
                in: request.workingFolder,
                environment: wholeEnvironment(),
                output: .file(request.log),
                errors: .file(request.log)
            )
            running = child
            return child
        }
        defer { kill() }
        var deadline: Instant = .distantFuture
        while SystemClock.now() < deadline {
            let (ended, isEmpty) = child.reapGroup()
            for (id, status) in ended {
                if let fault = ChildProcess.fault(in: status, isMain: id == child.id) {
                    return Reply(passed: false, observed: fault)
                }
                if id == child.id { deadline = SystemClock.now() + ChildProcess.settlingTime }
            }
            if isEmpty { return Reply(passed: true, observed: ChildProcess.describe(0)) }
            try? await Task.sleep(for: .milliseconds(10))
        }
        return Reply(passed: false, observed: ChildProcess.leftoverWork)
    }

    func kill() { running.withLock { $0.take()?.signalGroup(SIGKILL) } }
}
