import Foundation
import Glibc
import Huddle
import HuddleClient
package import HuddleConsole
package import MeshFaults
import MeshNet

/// An impaired link between one command and everything that this machine can reach.
package struct CommandLink {
    /// The conditions that have no effect.
    package let warnings: [String]
    private let request: ExecProcess.Request

    /// `text` has conditions, and may begin with the name of a profile.
    package init(_ text: String, direction: FaultDirection, seed: UInt64) throws(FaultSyntaxError) {
        let conditions: String = LinkSettings.expandingProfile(in: text)
        let traces: TraceLibrary = TraceLibrary(folder: ".")
        warnings = try traces.parse(conditions).warnings
        request = ExecProcess.Request(
            conditions: conditions,
            traces: traces.files,
            direction: direction,
            seed: seed,
            command: getpid()
        )
    }

    /// Turns this process into the command, which therefore keeps its terminal, signals and exit status.
    package func execute(_ command: [[UInt8]]) throws(Failure) -> Never {
        let program: String = String(decoding: command[0], as: UTF8.self)
        let folders: [Substring] = (environment("PATH") ?? "/usr/bin:/bin").split(separator: ":")
        guard
            program.contains("/")
                || folders.contains(where: {
                    FileManager.default.fileExists(atPath: "\($0)/\(program)")
                })
        else {
            throw Failure(
                "system",
                "command not found: '\(program.printable)'",
                hint: program.contains(" ")
                    ? "leave out the quotation marks, or use: sh -c '...'" : nil,
                exit: 127
            )
        }
        let reply: ExecProcess.Reply
        do {
            reply = try startLink()
        } catch {
            try NamespaceBackend.checkSupport()
            throw error
        }
        let prefix: [String] =
            ["nsenter", "--preserve-credentials"] + reply.options + ["--"]
            + NamespaceBackend.commandPrefix
        let name: [UInt8] = Array("HUDDLE_MACHINE=".utf8)
        let launch: ProcessLaunch = ProcessLaunch(
            attached: prefix.map { Array($0.utf8) } + command,
            environment: rawEnvironment().filter { !$0.starts(with: name) } + [
                name + ExecNetwork.gatewayAddress.ipv4.utf8
            ]
        )
        throw Failure(
            "system",
            "cannot start nsenter: \(systemMessage(launch.replaceThisProcess().code))"
        )
    }

    private func startLink() throws(Failure) -> ExecProcess.Reply {
        let input: (reading: Int32, writing: Int32) = try makePipe()
        let output: (reading: Int32, writing: Int32) = try makePipe()
        // The link's process must not be the command's child, or the command could wait for it.
        try ProcessLaunch(
            [
                "setsid", "--fork", "unshare", "--user", "--map-root-user", executable, "lab",
                "agent",
            ],
            environment: wholeEnvironment(),
            input: input.reading,
            output: .descriptor(output.writing),
            errors: .descriptor(output.writing)
        ).start().wait()
        close(output.writing)
        // The reading end stays open, so that a process that has failed causes no SIGPIPE.
        onThread { [request] in writeLine(AgentRequest(.exec(request)), to: input.writing) }
        var lines: LineReader = LineReader(output.reading)
        let line: Data = lines.next() ?? Data("the link's process has ended".utf8)
        guard let reply = try? JSONDecoder().decode(ExecProcess.Reply.self, from: line) else {
            throw Failure(
                "lab",
                String(String(decoding: line, as: UTF8.self).trimmingPrefix("huddle: ")).printable
            )
        }
        return reply
    }
}
