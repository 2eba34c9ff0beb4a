import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleLab

/// Reads, checks and creates experiment files.
enum ExperimentFile {
    private static let template: String = """
        // Run with: huddle lab run FILE --out results
        {
          lab: 1,
          name: "first",
          duration: "15s",
          nodes: [{ name: "n", count: 3 }],  // n1, n2 and n3

          // Later rules override earlier ones. The keys are those of 'huddle fault set'.
          links: [
            { between: ["*", "*"], profile: "wifi" },
            { between: ["n1", "n3"], delay: "20ms", loss: "2%" },
          ],

          // Kinds: echo, stream, bulk, state, churn, program and server.
          workload: [
            { kind: "echo", from: "n1", to: "*", rate: "20/s", lane: "reliable" },
            { kind: "state", from: "*", rate: "2/s" },
          ],

          // Faults: partition, heal, link, kill, leave, restart, pause, power-cut, disk-full and sync-error.
          timeline: [{ at: "6s", fault: "partition", shape: "isolate:n3", for: "2s", id: "split" }],

          expect: [
            "rtt.p50 < 100ms during 0s..5s",
            "room.components == 1 within 4s of split.end",
            "reliable.missing == 0",
            "state.lost_writes == 0",
          ],

          // Random faults besides the timeline, for 'huddle lab hunt':
          // faults: { kinds: ["partition", "kill", "pause", "link"], count: 4 },

          // One run for each combination:
          // matrix: { loss: ["0%", "5%"], rtt: ["10ms", "50ms"] },
        }

        """

    /// Reads a file in UTF-8 or UTF-16, and logs its warnings.
    static func read(_ path: String) throws(Failure) -> Experiment {
        func failure(_ message: String) -> Failure {
            Failure("file", message.printable, exit: ExitCode.usage)
        }
        let text: String = try TextFile(path: path, byteLimit: Experiment.byteLimit).read()
        do {
            let experiment: Experiment = try Experiment(parsing: text, folder: folder(of: path))
            for warning in experiment.warnings {
                Terminal.log(
                    "\(path):\(warning.line):\(warning.column): warning: \(warning.message)"
                        .printable
                )
            }
            return experiment
        } catch {
            throw failure("\(path):\(error.line):\(error.column): \(error.message.prefix(600))")
        }
    }

    /// Returns the folder of a file, or the current one for a pipe.
    private static func folder(of path: String) -> String {
        let isPipe: Bool =
            path.hasPrefix("/dev/") && !path.hasPrefix("/dev/shm/") || path.hasPrefix("/proc/")
        return isPipe
            ? FileManager.default.currentDirectoryPath
            : URL(filePath: path).absoluteURL.deletingLastPathComponent().path
    }

    static func check(_ invocation: Invocation) throws(Failure) {
        struct Outline: Encodable {
            let nodes: Int
            let runs: Int
            let seconds: Double
        }
        let experiment: Experiment = try read(invocation.operands[1])
        let outline: Outline = Outline(
            nodes: experiment.nodeCount,
            runs: experiment.runCount,
            seconds: experiment.duration
        )
        let runs: String = outline.runs == 1 ? "1 run" : "\(outline.runs) runs"
        Terminal.print(
            invocation.wantsJSON
                ? RunDirectory.json(outline)
                : "\(experiment.name.printable) is valid: \(outline.nodes) nodes, \(runs) of \(significant(outline.seconds)) s"
        )
    }

    /// Writes the template to a new file, or prints it.
    static func create(_ path: String?) throws(Failure) {
        guard let path else { return Terminal.show(template) }
        do {
            try Data(template.utf8).write(to: URL(filePath: path), options: .withoutOverwriting)
        } catch {
            let reason: String =
                FileManager.default.fileExists(atPath: path)
                ? "it exists" : error.localizedDescription
            throw Failure(
                "file",
                "cannot create \(path.printable): \(reason)",
                exit: ExitCode.usage
            )
        }
        Terminal.log(
            "created \(path.printable); run it with: huddle lab run \(ExperimentCommand.quoted(path).printable)"
        )
    }
}
