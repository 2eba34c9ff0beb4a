import Foundation
import Glibc
import Huddle
package import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// How to start agents on other machines.
package struct RemoteHosts: Sendable {
    /// SSH destinations, which the nodes are assigned to in turn.
    let names: [String]
    /// The path of `huddle` on those machines, quoted for their shell.
    let command: String
    let configurationFile: String?

    package init(names: [String], command: String, configurationFile: String?) {
        (self.names, self.command, self.configurationFile) = (names, command, configurationFile)
    }

    fileprivate func arguments(node: Int) -> [String] {
        (configurationFile.map { ["-F", $0] } ?? [])
            + [
                "-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o",
                "ServerAliveInterval=5",
            ]
            + ["--", names[node % names.count], "\(command) lab agent --remote"]
    }
}

/// Runs each node as `huddle lab agent`, here or through `ssh`, and talks to it in JSON lines.
///
/// An agent exits when its input closes, so none outlives the runner.
struct ProcessBackend: Backend {
    let hosts: RemoteHosts?

    var now: Instant { SystemClock.now() }

    func sleep(for duration: Duration) async {
        try? await Task.sleep(for: duration, tolerance: .zero)
    }

    func identitySeed(of node: Int) -> [UInt8] { (0..<32).map { _ in .random(in: 0...255) } }

    func launch(
        _ plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> any AgentHandle {
        let (input, reports) = try (makePipe(), makePipe())
        defer { for end in [input.reading, reports.writing] { close(end) } }
        let child: ChildProcess = try ChildProcess.start(
            hosts?.arguments(node: plan.index) ?? ["lab", "agent"],
            program: hosts == nil ? executable : "ssh",
            environment: wholeEnvironment(),
            input: input.reading,
            output: .descriptor(reports.writing),
            errors: .descriptor(reports.writing)
        )
        writeLine(plan, to: input.writing)
        onThread {
            var message: String = "no message"
            forEachLine(of: reports.reading) { line in
                if let record = try? JSONDecoder().decode(Record.self, from: line),
                    record.node == plan.index
                {
                    output(record)
                } else if !line.starts(with: "  ".utf8) {
                    message = String(decoding: line.prefix(300), as: UTF8.self).trimmingCharacters(
                        in: .newlines
                    )
                }
            }
            close(reports.reading)
            let place: String = hosts.map { " on \($0.names[plan.index % $0.names.count])" } ?? ""
            output(
                Record(
                    node: plan.index,
                    time: -1,
                    event: .failed("its process\(place) ended: \(message)")
                )
            )
        }
        return Handle(child: child, input: input.writing)
    }

    private struct Handle: AgentHandle {
        let child: ChildProcess
        let input: Int32

        func send(_ command: AgentCommand) async { writeLine(command, to: input) }

        func kill() async {
            close(input)
            let deadline: Instant = SystemClock.now() + .seconds(5)
            while child.reap() == nil {
                if SystemClock.now() > deadline { child.signal(SIGKILL) }
                try? await Task.sleep(for: .milliseconds(2))
            }
        }
    }
}

/// The other end of ``ProcessBackend``: `huddle lab agent`.
package enum AgentProcess {
    /// Runs one node until standard input closes.
    package static func run(isRemote: Bool) async throws(Failure) {
        Signals.release()
        let (lines, feed) = AsyncStream<Data>.makeStream()
        onThread {
            forEachLine(of: 0) { feed.yield($0) }
            _exit(0)
        }
        var input: AsyncStream<Data>.Iterator = lines.makeAsyncIterator()
        guard let line = await input.next(),
            let plan = try? JSONDecoder().decode(AgentPlan.self, from: line),
            plan.version == AgentPlan.currentVersion
        else {
            throw Failure(
                "lab",
                "the runner is another version of Huddle; install the same one on all hosts"
            )
        }
        // This ends the node even if the runner's machine vanishes without closing the connection.
        alarm(UInt32(plan.duration) + 300)
        var configuration: NodeConfiguration = Agent.configuration(for: plan)
        configuration.reach = isRemote ? .everywhere : .loopback
        let node: Node
        do {
            node = try await Node.start(configuration)
        } catch {
            throw Failure("lab", "\(error)")
        }
        let agent: Agent = Agent(
            plan,
            node: node,
            address: try address(port: node.port, isRemote: isRemote)
        ) {
            writeLine($0, to: 1)
        }
        while let line = await input.next() {
            if let command = try? JSONDecoder().decode(AgentCommand.self, from: line) {
                await agent.handle(command)
            }
        }
    }

    /// Returns the address at which SSH reached this machine, or the loopback address.
    private static func address(port: UInt16, isRemote: Bool) throws(Failure) -> SocketAddress {
        guard isRemote else { return SocketAddress(127, 0, 0, 1, port: port) }
        guard let host = environment("SSH_CONNECTION")?.split(separator: " ").dropFirst(2).first,
            let address = SocketAddress(
                host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
            )
        else { throw Failure("lab", "SSH_CONNECTION does not name this machine's address") }
        return address
    }
}

private func writeLine(_ message: some Encodable, to descriptor: Int32) {
    writeAll(((try? JSONEncoder().encode(message)) ?? Data()) + [0x0a], to: descriptor)
}

/// Calls `body` with each line until the end of the input; it drops lines above 4 MiB.
private func forEachLine(of descriptor: Int32, _ body: (Data) -> Void) {
    var partial: [UInt8] = []
    while let bytes = readSome(descriptor, limit: 1 << 16), !bytes.isEmpty {
        let pieces: [ArraySlice<UInt8>] = bytes.split(
            separator: 0x0a,
            omittingEmptySubsequences: false
        )
        for piece in pieces.dropLast() {
            body(Data(partial + piece))
            partial = []
        }
        partial = partial.count < 4 << 20 ? partial + (pieces.last ?? []) : []
    }
}
