import Foundation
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

    /// The time that a `leader` command may take.
    private static let questionTime: Duration = .seconds(2)

    let disk: HostDisk = HostDisk()
    private let state: Mutex<State> = Mutex(State())
    private let origin: Mutex<Instant?> = Mutex(nil)

    /// Whether all programs have ended; servers run until their node ends.
    var isFinished: Bool {
        state.withLock { $0.processes.allSatisfy { $0.role != .program || $0.isFinished } }
    }

    /// Sets the start of the run; what the programs do before it has the time zero.
    func setOrigin(_ time: Instant) { origin.withLock { $0 = time } }

    /// Begins to follow the programs' writes, if a fault may concern them.
    func attachDisk(for plan: AgentPlan, output: @escaping @Sendable (Record) -> Void) {
        if plan.watchesDisk, let home = plan.home {
            disk.attach(to: home, emit: emitter(for: plan, output))
        }
    }

    private func runTime(at instant: Instant) -> Double {
        max(origin.withLock { $0.map { instant - $0 } } ?? .zero, .zero).milliseconds / 1000
    }

    private func emitter(
        for plan: AgentPlan,
        _ output: @escaping @Sendable (Record) -> Void
    ) -> @Sendable (Record.Event) -> Void {
        { [self, node = plan.index] in
            output(Record(node: node, time: runTime(at: SystemClock.now()), event: $0))
        }
    }

    /// Starts a program or a server, unless it has been started before.
    func start(_ number: Int, of plan: AgentPlan, output: @escaping @Sendable (Record) -> Void) {
        guard let program = plan.programs[number], let home = plan.home else { return }
        let emit: @Sendable (Record.Event) -> Void = emitter(for: plan, output)
        let setting: ProgramProcess.Setting = ProgramProcess.Setting(
            program: program,
            number: number,
            plan: plan,
            environment: childEnvironment(
                setting: Self.variables(of: plan, home: home, program: number)
            ),
            disk: disk,
            runTime: { [self] in runTime(at: $0) },
            emit: emit
        )
        let roles: [ProgramProcess.Role] =
            !program.isServer ? [.program] : program.probe == nil ? [.server] : [.server, .probe]
        state.withLock { state in
            guard !state.isKilled, !state.processes.contains(where: { $0.number == number }) else {
                return
            }
            do throws(Failure) {
                for role in roles {
                    let process: ProgramProcess = try ProgramProcess(role, in: setting) { [self] in
                        restart(number, of: plan, output: output)
                    }
                    state.processes.append(process)
                }
            } catch {
                emit(.failed(error.message))
            }
        }
    }

    /// Runs a short command beside the programs, and passes on the first line that it prints if it succeeds.
    func ask(_ command: [String], of plan: AgentPlan, answer: @escaping @Sendable (String) -> Void)
    {
        let variables: [String: String?] = Self.variables(
            of: plan,
            home: plan.home ?? "",
            program: plan.programs.keys.min() ?? 0
        )
        onThread {
            let output: String? = try? CommandTree.output(
                of: (plan.host?.commandPrefix ?? []) + command,
                in: plan.workingFolder,
                environment: childEnvironment(setting: variables),
                within: Self.questionTime
            )
            answer(
                output?.split(whereSeparator: \.isNewline).first?.trimmingCharacters(
                    in: .whitespaces
                ) ?? ""
            )
        }
    }

    /// Starts a server again once its disk works.
    private func restart(
        _ number: Int,
        of plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) {
        while disk.hasFaults { usleep(10_000) }
        state.withLock { state in
            for process in state.processes where process.number == number { process.kill() }
            state.processes.removeAll { $0.number == number }
        }
        start(number, of: plan, output: output)
    }

    func terminate(_ number: Int) {
        state.withLock { $0.processes.first { $0.number == number }?.terminate() }
    }

    func setPaused(_ isPaused: Bool) {
        state.withLock { for process in $0.processes { process.setPaused(isPaused) } }
    }

    func waitUntilObeyed() {
        while state.withLock({ $0.processes.contains(where: \.hasOpenOrders) }) { usleep(1000) }
    }

    /// Kills every process of the host; after a power cut, its disk then loses what was not synced.
    func end(losingWrites: Bool) {
        kill()
        // A program whose supervisor was killed is this process's child now.
        Supervisor.killDescendants()
        if losingWrites { disk.cutPower() } else { disk.detach() }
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

    /// Creates a program's folder, and returns the variables to set and to remove for it.
    static func variables(of plan: AgentPlan, home: String, program: Int) -> [String: String?] {
        let data: String = "\(home)/\(FolderKeeper.dataPrefix)\(program)"
        makeDirectories(data)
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
        return own
    }
}
