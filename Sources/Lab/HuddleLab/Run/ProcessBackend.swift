import Foundation
import Glibc
import Huddle
import HuddleConsole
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
final class ProcessBackend: Backend {
    private let hosts: RemoteHosts?
    /// The folders of the nodes that need one, and the processes that will delete them.
    private let homes: Mutex<[Int: (path: String, keeper: Handle)]> = Mutex([:])

    init(hosts: RemoteHosts?) { self.hosts = hosts }

    var now: Instant { SystemClock.now() }

    func sleep(for duration: Duration) async {
        try? await Task.sleep(for: duration, tolerance: .zero)
    }

    func identitySeed(of node: Int) -> [UInt8] { (0..<32).map { _ in .random(in: 0...255) } }

    func launch(
        _ plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> any AgentHandle {
        var plan: AgentPlan = plan
        if plan.isDurable || !plan.programs.isEmpty { plan.home = try await home(for: plan) }
        return try start(plan, output: output)
    }

    func close() async {
        for home in homes.withLock({ exchange(&$0, with: [:]) }).values { await home.keeper.kill() }
    }

    private func home(for plan: AgentPlan) async throws(Failure) -> String {
        if let known = homes.withLock({ $0[plan.index] }) { return known.path }
        var request: AgentPlan = plan
        (request.isHomeKeeper, request.traces) = (true, [])
        let (events, feed) = AsyncStream<Record.Event>.makeStream()
        let keeper: Handle = try start(request) { feed.yield($0.event) }
        var reason: String = "no answer"
        for await event in events.prefix(1) {
            if case .failed(let message) = event { reason = message }
            guard case .home(let path) = event else { break }
            homes.withLock { $0[plan.index] = (path, keeper) }
            return path
        }
        await keeper.kill()
        throw Failure("lab", "\(plan.name): \(reason)".printable)
    }

    private func start(
        _ plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) throws(Failure) -> Handle {
        let (input, reports) = try (makePipe(), makePipe())
        defer { for end in [input.reading, reports.writing] { Glibc.close(end) } }
        let child: ChildProcess = try ChildProcess.start(
            hosts?.arguments(node: plan.index) ?? ["lab", "agent"],
            program: hosts == nil ? executable : "ssh",
            environment: wholeEnvironment(),
            input: input.reading,
            output: .descriptor(reports.writing),
            errors: .descriptor(reports.writing)
        )
        writeLine(plan, to: input.writing)
        let handle: Handle = Handle(child: child, input: input.writing)
        onThread { [hosts] in
            defer { handle.isDrained.store(true, ordering: .releasing) }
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
            Glibc.close(reports.reading)
            let place: String = hosts.map { " on \($0.names[plan.index % $0.names.count])" } ?? ""
            output(
                Record(
                    node: plan.index,
                    time: -1,
                    event: .failed("its process\(place) ended: \(message)")
                )
            )
        }
        return handle
    }

    private final class Handle: AgentHandle {
        /// Whether all the agent's records have been passed on.
        let isDrained: Atomic<Bool> = Atomic(false)
        private let child: ChildProcess
        /// `nil` once it is closed.
        private let input: Mutex<Int32?>

        init(child: ChildProcess, input: Int32) {
            self.child = child
            self.input = Mutex(input)
        }

        func send(_ command: AgentCommand) {
            input.withLock { if let descriptor = $0 { writeLine(command, to: descriptor) } }
        }

        /// The operating system keeps its cache, so the disk loses nothing that the node has written.
        func cutPower() {
            input.withLock { if let descriptor = $0.take() { Glibc.close(descriptor) } }
        }

        func kill() async {
            cutPower()
            let deadline: Instant = SystemClock.now() + .seconds(5)
            while child.reap() == nil {
                if SystemClock.now() > deadline { child.signal(SIGKILL) }
                try? await Task.sleep(for: .milliseconds(2))
            }
            while !isDrained.load(ordering: .acquiring), SystemClock.now() < deadline {
                try? await Task.sleep(for: .milliseconds(2))
            }
        }
    }
}
