import Huddle
import HuddleClient
import HuddleConsole

/// Decides whether a run can begin: its servers, or its programs with `ready`, must be ready.
struct ProgramStartup {
    static let timeLimit: Duration = .seconds(60)

    private let names: [String]
    private let programs: [Int: Program]
    private let started: [(node: Int, number: Int)]

    init(of plans: [AgentPlan], servers: Bool) {
        names = plans.first?.names ?? []
        programs = plans.reduce(into: [:]) { $0.merge($1.programs) { $1 } }
        started = plans.flatMap { plan in
            plan.programs.filter { $1.isServer == servers }.keys.map {
                (node: plan.index, number: $0)
            }
        }.sorted { ($0.number, $0.node) < ($1.number, $1.node) }
    }

    func isSettled(_ nodes: [Recorder.Status]) -> Bool {
        failedServer(nodes) != nil || unready(nodes) == nil
    }

    /// Throws unless the run can begin.
    ///
    /// A program that has failed does not prevent that, but fails the run.
    func check(_ nodes: [Recorder.Status]) throws(Failure) {
        if let (node, number) = failedServer(nodes),
            let failure = nodes[node].programFailures[number]
        {
            throw Failure(
                "file",
                Self.message(
                    "\(subject(node, number)) cannot start: \(failure.reason)",
                    quoting: failure.lastLines
                ),
                exit: ExitCode.usage
            )
        }
        guard let (node, number) = unready(nodes) else { return }
        let wanted: String =
            programs[number]?.isServer == true
            ? "pass its 'ready' command" : #"print {"ready": true}"#
        let lines: [String] = String(decoding: nodes[node].lastOutput, as: UTF8.self)
            .split(separator: "\n").suffix(5).map(String.init)
        throw Failure(
            "timeOut",
            Self.message(
                "timed out waiting for \(subject(node, number)) to \(wanted)",
                quoting: lines
            ),
            exit: ExitCode.unreachable
        )
    }

    /// Puts a command's last lines below an error message.
    static func message(_ text: String, quoting lines: [String]) -> String {
        ([text] + lines.map { "        | \($0)" }).map(\.printable).joined(separator: "\n")
    }

    private func subject(_ node: Int, _ number: Int) -> String {
        "'\(programs[number]?.text.prefix(60) ?? "")' on \(names[node])"
    }

    private func failedServer(_ nodes: [Recorder.Status]) -> (node: Int, number: Int)? {
        started.first {
            programs[$1]?.isServer == true && nodes[$0].programFailures[$1] != nil
        }
    }

    private func unready(_ nodes: [Recorder.Status]) -> (node: Int, number: Int)? {
        started.first {
            programs[$1]?.saysReady == true && !nodes[$0].settledPrograms.contains($1)
        }
    }
}
