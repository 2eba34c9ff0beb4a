import Foundation
import Huddle
import HuddleConsole
import Synchronization

/// The programs beside one incarnation of a node; any thread may pause or kill them.
final class ProgramSet: Sendable {
    /// `nil` once they have been killed, so that no more start.
    private let running: Mutex<[Int: ProgramProcess]?> = Mutex([:])

    var isFinished: Bool { running.withLock { $0?.values.allSatisfy(\.isFinished) ?? true } }

    func start(_ number: Int, of plan: AgentPlan, emit: @escaping @Sendable (Record.Event) -> Void)
    {
        guard let program = plan.programs[number], let home = plan.home else { return }
        let own: [String: String] = [
            "HUDDLE_SOCKET": Places(below: home).controlSocket,
            "HUDDLE_NODE": plan.name,
            // `huddle` in a script is then this same program.
            "PATH": "\(home)/bin:\(environment("PATH") ?? "/usr/bin:/bin")",
            // Otherwise Python holds its samples back until its buffer is full.
            "PYTHONUNBUFFERED": "1",
        ]
        let variables: [String] =
            wholeEnvironment().filter { own[String($0.prefix { $0 != "=" })] == nil }
            + own.map { "\($0)=\($1)" }
        running.withLock { running in
            guard running != nil else { return }
            do throws(Failure) {
                running?[number] = try ProgramProcess(
                    program,
                    number: number,
                    in: plan.workingFolder,
                    environment: variables,
                    emit: emit
                )
            } catch {
                emit(.failed(error.message))
            }
        }
    }

    func terminate(_ number: Int) { running.withLock { $0?[number]?.terminate() } }

    func setPaused(_ isPaused: Bool) {
        running.withLock { for process in ($0 ?? [:]).values { process.setPaused(isPaused) } }
    }

    func kill() { running.withLock { for process in ($0.take() ?? [:]).values { process.kill() } } }
}
