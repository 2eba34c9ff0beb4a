import Foundation
import Glibc
import Huddle
import HuddleClient
package import HuddleConsole
import HuddleControl
import HuddleSQLite
import MeshNet
import MeshStore
import MeshWire
import Synchronization

/// `huddle lab agent`: a node of an experiment, or one of the processes that serve a run.
package enum AgentProcess {
    /// The most that an agent takes to report its programs' last output and to exit.
    static let exitTime: Duration = .seconds(20)

    /// Keeps the records of different threads apart.
    private static let outputLock: Mutex<Void> = Mutex(())
    private static let programs: ProgramSet = ProgramSet()
    private static let pause: PauseDeadline = PauseDeadline()
    private static let nodeLoop: Mutex<EventLoop?> = Mutex(nil)

    /// Plays the role that the first line of standard input names, until that input closes.
    package static func run(isRemote: Bool, version: String) async throws(Failure) {
        Signals.release()
        ProcessTree.adoptOrphans()
        var input: LineReader = LineReader(0)
        guard let first = input.next() else { return }
        guard let request = try? JSONDecoder().decode(AgentRequest.self, from: first),
            request.version == AgentRequest.currentVersion
        else {
            throw Failure(
                "lab",
                "the runner is another version of Huddle; install the same one on all hosts"
            )
        }
        switch request.role {
        case .command(let command): try CommandSupervisor.run(command, input: input)
        case .folder(let folder): try FolderKeeper.run(folder, input: input)
        case .links(let plans): try SwitchProcess.run(plans, input: input)
        case .host(let plan): HostProcess.run(plan, input: input)
        case .exec(let link): try ExecProcess.run(link)
        case .node(let plan):
            programs.attachDisk(for: plan, output: emit)
            try await run(plan, commands: read(input), isRemote: isRemote, version: version)
        }
    }

    @Sendable
    static func emit(_ record: Record) {
        outputLock.withLock { _ in writeLine(record, to: 1) }
    }

    /// Reads on a thread of its own, because a pause blocks the node's.
    private static func read(_ input: LineReader) -> AsyncStream<AgentCommand> {
        let (commands, feed) = AsyncStream<AgentCommand>.makeStream()
        onThread {
            var input: LineReader = input
            while let command = input.next(AgentCommand.self) {
                switch command {
                case .pause(let seconds): pause.extend(by: seconds)
                case .setDiskFaults(let faults): programs.disk.setFaults(faults)
                case .cutPower: end(losingWrites: true)
                default: break
                }
                feed.yield(command)
            }
            end()
        }
        return commands
    }

    private static func run(
        _ plan: AgentPlan,
        commands: AsyncStream<AgentCommand>,
        isRemote: Bool,
        version: String
    ) async throws(Failure) {
        // This ends the process even if the runner's machine vanishes without closing the connection.
        onThread {
            Thread.sleep(forTimeInterval: plan.duration + 500)
            end()
        }
        var configuration: NodeConfiguration = Agent.configuration(for: plan, output: emit)
        configuration.reach = isRemote || plan.host != nil ? .everywhere : .loopback
        if plan.isDurable { configuration.useSQLite() }
        let node: Node
        do {
            node = try await Node.start(configuration)
        } catch {
            throw Failure("lab", "\(error)")
        }
        nodeLoop.withLock { $0 = node.loop }
        let server: ControlServer? =
            plan.programs.isEmpty ? nil : try makeServer(for: node, version: version)
        if !plan.standsBy { try await server?.start() }
        let agent: Agent = Agent(
            plan,
            node: node,
            address: plan.host == nil
                ? try address(port: node.port, isRemote: isRemote)
                : HostAddress(node: plan.index).socket(port: node.port),
            machine: Agent.Machine(
                programs: programs,
                pause: pause,
                server: server,
                tcp: try TCPTraffic(plan, pause: pause, output: emit)
            ),
            output: emit
        )
        for await command in commands { await agent.handle(command) }
    }

    /// Exits as a crash does, and takes the programs along.
    private static func end(losingWrites: Bool = false) -> Never {
        // The programs' last records cannot be written if the runner has stopped reading.
        onThread {
            Thread.sleep(forTimeInterval: exitTime.milliseconds / 1000)
            _exit(0)
        }
        haltNode()
        programs.end(losingWrites: losingWrites)
        _exit(0)
    }

    /// A node that saw its programs die would release their locks, which a crashed one cannot.
    private static func haltNode() {
        guard let loop = nodeLoop.withLock({ $0 }), !loop.isCurrent else { return }
        let halted: DispatchSemaphore = DispatchSemaphore(value: 0)
        loop.execute {
            halted.signal()
            while true { sleep(60) }
        }
        // A paused node is halted already.
        if pause.end < SystemClock.now() { _ = halted.wait(timeout: .now() + 1) }
    }

    /// Opens the control socket for the node's programs, which wait there until the server starts.
    private static func makeServer(for node: Node, version: String) throws(Failure) -> ControlServer
    {
        let places: Places = node.configuration.places
        let downloads: FilePath = FilePath(percentEncoded: places.data + "/downloads")
        var services: Daemon.Configuration = Daemon.Configuration(
            version: version,
            accept: AcceptPolicy(mode: .ask, folder: downloads)
        )
        services.onDown = {
            Terminal.log("a program asked its node to stop")
            end()
        }
        return try ControlServer(
            node: node,
            path: places.controlSocket,
            configuration: services
        )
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
