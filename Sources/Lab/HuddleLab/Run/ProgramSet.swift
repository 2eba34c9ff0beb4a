import Foundation
import Huddle
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// The programs beside one incarnation of a node; any thread may pause or kill them.
final class ProgramSet: Sendable {
    /// `nil` once they have been killed, so that no more start.
    private let running: Mutex<[Int: ProgramProcess]?> = Mutex([:])
    private let origin: Mutex<Instant?> = Mutex(nil)

    var isFinished: Bool { running.withLock { $0?.values.allSatisfy(\.isFinished) ?? true } }

    /// Sets the start of the run; what the programs do before it has the time zero.
    func setOrigin(_ time: Instant) { origin.withLock { $0 = time } }

    /// Starts a program, unless it has been started before.
    func start(_ number: Int, of plan: AgentPlan, output: @escaping @Sendable (Record) -> Void) {
        guard let program = plan.programs[number], let home = plan.home else { return }
        let emit: @Sendable (Record.Event) -> Void = { [self, node = plan.index] event in
            let elapsed: Duration = origin.withLock { $0.map { SystemClock.now() - $0 } } ?? .zero
            output(Record(node: node, time: max(elapsed.milliseconds / 1000, 0), event: event))
        }
        let folder: String = "\(home)/program-\(number)"
        makeDirectories(folder)
        let variables: [String] = childEnvironment(setting: [
            "HUDDLE_SOCKET": Places(below: home).controlSocket,
            "HUDDLE_NODE": plan.name,
            "HUDDLE_SEED": "\(plan.seed)",
            "HUDDLE_INCARNATION": "\(plan.incarnation)",
            "HUDDLE_DATA": folder,
            // `huddle` in a script is then this same program.
            "PATH": "\(home)/bin:\(environment("PATH") ?? "/usr/bin:/bin")",
            // Otherwise Python holds its samples back until its buffer is full.
            "PYTHONUNBUFFERED": "1",
        ])
        running.withLock { running in
            guard running != nil, running?[number] == nil else { return }
            do throws(Failure) {
                running?[number] = try ProgramProcess(
                    program,
                    number: number,
                    of: plan,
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
