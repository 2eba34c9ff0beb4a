import Huddle
import HuddleClient
import HuddleConsole

/// Decides whether a run can begin: its servers, or its programs with `ready`, must be ready.
struct ProgramStartup {
    static let timeLimit: Duration = .seconds(60)

    private let experiment: Experiment
    private let started: [(node: Int, number: Int)]

    init(_ experiment: Experiment, servers: Bool) {
        self.experiment = experiment
        started = experiment.programs.enumerated().filter { $1.isServer == servers }
            .flatMap { number, program in program.nodes.map { ($0, number) } }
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
            experiment.programs[number].isServer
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
        "'\(experiment.programs[number].text.prefix(60))' on \(experiment.nodes.all[node])"
    }

    private func failedServer(_ nodes: [Recorder.Status]) -> (node: Int, number: Int)? {
        started.first {
            experiment.programs[$1].isServer && nodes[$0].programFailures[$1] != nil
        }
    }

    private func unready(_ nodes: [Recorder.Status]) -> (node: Int, number: Int)? {
        started.first {
            experiment.programs[$1].saysReady && !nodes[$0].settledPrograms.contains($1)
        }
    }
}
