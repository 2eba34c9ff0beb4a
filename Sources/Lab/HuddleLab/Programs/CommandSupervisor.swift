import Glibc
import HuddleConsole
import Synchronization

/// The process between the lab and a user's command; ``CommandTree`` is its other end.
///
/// It adopts orphans, so it reaches every process of the command and learns how each one ends. It kills
/// them all when its input closes, so none outlives a lab that was killed.
enum CommandSupervisor {
    struct Request: Codable, Sendable {
        let command: [String]
        /// Where the command runs, if this machine has that folder.
        let workingFolder: String
    }

    enum Order: Codable { case pause, resume, terminate }

    enum Report: Codable {
        case exited(id: Int32, status: Int32, isMain: Bool)
        /// No process is left.
        case finished
    }

    /// Standard output and standard error belong to the command.
    private static let reports: Int32 = 3
    private static let isKilling: Atomic<Bool> = Atomic(false)

    static func run(_ request: Request, input: LineReader) throws(Failure) {
        // The command's words are the shell's arguments, so it never interprets them.
        let main: ChildProcess = try ChildProcess.start(
            ["-c", #"cd -- "$1" 2>/dev/null; shift; exec "$@""#, "huddle", request.workingFolder]
                + request.command,
            program: "/bin/sh",
            environment: wholeEnvironment(),
            output: .descriptor(1),
            errors: .descriptor(2)
        )
        onThread { obey(input) }
        while let child = waitForChild(-1) {
            guard child.signal != SIGKILL || !isKilling.load(ordering: .acquiring) else { continue }
            writeLine(
                Report.exited(id: child.id, status: child.status, isMain: child.id == main.id),
                to: reports
            )
        }
        writeLine(Report.finished, to: reports)
    }

    private static func obey(_ orders: LineReader) {
        var orders: LineReader = orders
        let descendants: Descendants = Descendants()
        while let order = orders.next(Order.self) {
            // Frozen processes cannot fork a child that the next signal would miss.
            if order != .resume { descendants.freeze() }
            if order == .terminate { descendants.send(SIGTERM) }
            if order != .pause { descendants.send(SIGCONT) }
        }
        // No process may see another one die, and fail because of that.
        descendants.freeze()
        isKilling.store(true, ordering: .releasing)
        while true {
            descendants.killFrozen()
            usleep(2000)
        }
    }
}
