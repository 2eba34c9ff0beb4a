import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// The programs and servers beside one incarnation of a node; any thread may pause or kill them.
final class ProgramSet: Sendable {
    private struct State {
        var processes: [ProgramProcess] = []
        var isKilled: Bool = false
    }

    private let state: Mutex<State> = Mutex(State())
    private let origin: Mutex<Instant?> = Mutex(nil)

    /// Whether all programs have ended; servers run until their node ends.
    var isFinished: Bool {
        state.withLock { $0.processes.allSatisfy { $0.role != .program || $0.isFinished } }
    }

    /// Sets the start of the run; what the programs do before it has the time zero.
    func setOrigin(_ time: Instant) { origin.withLock { $0 = time } }

    /// Starts a program or a server, unless it has been started before.
    func start(_ number: Int, of plan: AgentPlan, output: @escaping @Sendable (Record) -> Void) {
        guard let program = plan.programs[number], let home = plan.home else { return }
        let emit: @Sendable (Record.Event) -> Void = { [self, node = plan.index] event in
            let elapsed: Duration = origin.withLock { $0.map { SystemClock.now() - $0 } } ?? .zero
            output(Record(node: node, time: max(elapsed.milliseconds / 1000, 0), event: event))
        }
        let folder: String = "\(home)/\(FolderKeeper.dataPrefix)\(number)"
        makeDirectories(folder)
        let roles: [ProgramProcess.Role] =
            !program.isServer ? [.program] : program.probe == nil ? [.server] : [.server, .probe]
        state.withLock { state in
            guard !state.isKilled, !state.processes.contains(where: { $0.number == number }) else {
                return
            }
            do throws(Failure) {
                for role in roles {
                    let process: ProgramProcess = try ProgramProcess(
                        role,
                        of: program,
                        number: number,
                        plan: plan,
                        environment: Self.variables(of: plan, home: home, data: folder),
                        emit: emit
                    )
                    state.processes.append(process)
                }
            } catch {
                emit(.failed(error.message))
            }
        }
    }

    func terminate(_ number: Int) {
        state.withLock { $0.processes.first { $0.number == number }?.terminate() }
    }

    func setPaused(_ isPaused: Bool) {
        state.withLock { for process in $0.processes { process.setPaused(isPaused) } }
    }

    /// Kills all, and waits until their last output is reported.
    func kill() {
        let processes: [ProgramProcess] = state.withLock {
            $0.isKilled = true
            return $0.processes
        }
        for process in processes { process.kill() }
        while !processes.allSatisfy(\.isFinished) { usleep(1000) }
    }

    private static func variables(of plan: AgentPlan, home: String, data: String) -> [String] {
        var own: [String: String?] = [
            "HUDDLE_SOCKET": Places(below: home).controlSocket,
            "HUDDLE_NODE": plan.name,
            "HUDDLE_NODES": plan.names.joined(separator: ","),
            "HUDDLE_SEED": "\(plan.seed)",
            "HUDDLE_INCARNATION": "\(plan.incarnation)",
            "HUDDLE_DATA": data,
            // `huddle` in a script is then this same program.
            "PATH": "\(home)/bin:\(environment("PATH") ?? "/usr/bin:/bin")",
            // Standard output is a terminal, but nobody looks at it.
            "TERM": "dumb", "NO_COLOR": "1", "PAGER": "cat",
        ]
        // A host of the lab cannot reach this machine's proxy.
        for name in ["http_proxy", "https_proxy", "all_proxy"] where plan.host != nil {
            for spelling in [name, name.uppercased()] { own.updateValue(nil, forKey: spelling) }
        }
        return childEnvironment(setting: own)
    }
}
