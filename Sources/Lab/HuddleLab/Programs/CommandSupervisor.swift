import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet

/// The process between the lab and a user's command; ``CommandTree`` is its other end.
///
/// It passes the lab's orders to a `Supervisor`, and reports how each process ends. It kills them all
/// when its input closes, so none outlives a lab that was killed.
enum CommandSupervisor {
    struct Request: Codable, Sendable {
        let command: [String]
        /// Where the command runs, if this machine has that folder.
        let workingFolder: String
    }

    enum Order: Codable { case pause, resume, terminate }

    enum Report: Codable {
        case exited(id: Int32, status: Int32, isMain: Bool)
        /// An order has been carried out.
        case obeyed
        /// No process is left.
        case finished
    }

    /// Standard output and standard error belong to the command.
    private static let reports: Int32 = ProcessLaunch.passedDescriptor

    static func run(_ request: Request, input: LineReader) throws(Failure) {
        // The command's words are the shell's arguments, so it never interprets them.
        let script: String = #"cd -- "$1" 2>/dev/null; shift; exec "$@""#
        let launch: ProcessLaunch = ProcessLaunch(
            ["/bin/sh", "-c", script, "huddle", request.workingFolder] + request.command,
            environment: wholeEnvironment(),
            output: .descriptor(1),
            errors: .descriptor(2)
        )
        var supervisor: Supervisor = try Supervisor(launch) {
            Failure("system", "cannot start \(launch.program): \(systemMessage($0.code))")
        }
        var orders: LineReader = input
        while true {
            while !supervisor.isEnding, orders.isReady {
                obey(orders.next(Order.self), &supervisor)
            }
            while let child = supervisor.nextExit() {
                guard child.signal != SIGKILL || !supervisor.hasKilled else { continue }
                let isMain: Bool = child.id == supervisor.commandID
                writeLine(
                    Report.exited(id: child.id, status: child.status, isMain: isMain),
                    to: reports
                )
            }
            guard supervisor.hasProcesses else { break }
            _ = waitReadable(
                [supervisor.descriptor, supervisor.isEnding ? -1 : orders.descriptor],
                within: supervisor.isEnding ? .milliseconds(10) : .seconds(60)
            )
        }
        writeLine(Report.finished, to: reports)
    }

    /// `nil` is the end of the input.
    private static func obey(_ order: Order?, _ supervisor: inout Supervisor) {
        switch order {
        case .pause?: supervisor.pause()
        case .resume?: supervisor.resume()
        case .terminate?:
            // Paused processes cannot fork a child that the signal would miss.
            supervisor.pauseSingleThreaded()
            supervisor.terminate()
        case nil: return supervisor.kill(after: .zero)
        }
        writeLine(Report.obeyed, to: reports)
    }
}
