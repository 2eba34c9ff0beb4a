import Foundation
import Glibc
import Huddle
package import HuddleConsole
import HuddleControl
import HuddleSQLite
import MeshNet
import MeshStore
import MeshWire
import Synchronization

/// The other end of ``ProcessBackend``: `huddle lab agent`.
package enum AgentProcess {
    /// Keeps the records of different threads apart.
    private static let outputLock: Mutex<Void> = Mutex(())
    /// The folder that this process deletes at its end.
    private static let keptHome: Mutex<String?> = Mutex(nil)
    private static let programs: ProgramSet = ProgramSet()
    private static let pause: PauseDeadline = PauseDeadline()
    private static let check: CheckSupervisor = CheckSupervisor()

    /// Runs one node or one check, or keeps a node's folder, until standard input closes.
    package static func run(isRemote: Bool, version: String) async throws(Failure) {
        Signals.release()
        ProcessTree.adoptOrphans()
        let (lines, feed) = AsyncStream<Data>.makeStream()
        onThread {
            forEachLine(of: 0) { line in
                if line.count < 100,
                    case .pause(let seconds)? = try? JSONDecoder().decode(
                        AgentCommand.self,
                        from: line
                    )
                {
                    pause.extend(by: seconds)
                }
                feed.yield(line)
            }
            end()
        }
        var input: AsyncStream<Data>.Iterator = lines.makeAsyncIterator()
        let first: Data = await input.next() ?? Data()
        if let request = try? JSONDecoder().decode(CheckSupervisor.Request.self, from: first) {
            return try await writeLine(check.run(request), to: 1)
        }
        guard let plan = try? JSONDecoder().decode(AgentPlan.self, from: first),
            plan.version == AgentPlan.currentVersion
        else {
            throw Failure(
                "lab",
                "the runner is another version of Huddle; install the same one on all hosts"
            )
        }
        // This ends the process even if the runner's machine vanishes without closing the connection.
        onThread {
            Thread.sleep(forTimeInterval: plan.duration + (plan.isHomeKeeper ? 900 : 400))
            end()
        }
        guard !plan.isHomeKeeper else {
            try emit(Record(node: plan.index, time: -1, event: .home(path: makeHome())))
            while await input.next() != nil {}
            return
        }
        var configuration: NodeConfiguration = Agent.configuration(for: plan, output: emit)
        configuration.reach = isRemote ? .everywhere : .loopback
        if plan.isDurable { configuration.useSQLite() }
        let node: Node
        do {
            node = try await Node.start(configuration)
        } catch {
            throw Failure("lab", "\(error)")
        }
        let server: ControlServer? =
            plan.programs.isEmpty ? nil : try await serve(node, version: version)
        defer { withExtendedLifetime(server) {} }
        let agent: Agent = Agent(
            plan,
            node: node,
            address: try address(port: node.port, isRemote: isRemote),
            programs: programs,
            pause: pause,
            output: emit
        )
        while let line = await input.next() {
            if let command = try? JSONDecoder().decode(AgentCommand.self, from: line) {
                await agent.handle(command)
            }
        }
    }

    @Sendable
    private static func emit(_ record: Record) {
        outputLock.withLock { _ in writeLine(record, to: 1) }
    }

    /// Exits as a crash does, and takes the programs or the kept folder along.
    private static func end() -> Never {
        // The programs' last records cannot be written if the runner has stopped reading.
        onThread {
            Thread.sleep(forTimeInterval: 4)
            if keptHome.withLock({ $0 == nil }) { _exit(0) }
        }
        programs.kill()
        check.kill()
        keptHome.withLock { path in
            // If the runner was killed, the node may still be writing.
            for _ in 0..<20 {
                guard let path, FileManager.default.fileExists(atPath: path) else { break }
                if (try? FileManager.default.removeItem(atPath: path)) == nil { usleep(50_000) }
            }
        }
        _exit(0)
    }

    private static func makeHome() throws(Failure) -> String {
        // The path of the control socket in it must stay short.
        let parent: String? = environment("TMPDIR").flatMap {
            $0.hasPrefix("/") && $0.utf8.count <= 60 ? $0 : nil
        }
        return try keptHome.withLock { kept throws(Failure) in
            let path: String = try makeTemporaryDirectory(
                in: parent ?? "/tmp",
                prefix: "huddle-lab-"
            )
            kept = path
            for folder in ["\(path)/bin", Places(below: path).runtime] { makeDirectories(folder) }
            try? FileManager.default.createSymbolicLink(
                atPath: "\(path)/bin/huddle",
                withDestinationPath: executable
            )
            return path
        }
    }

    /// Opens the control socket for the node's programs.
    private static func serve(_ node: Node, version: String) async throws(Failure) -> ControlServer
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
        let server: ControlServer = try ControlServer(
            node: node,
            path: places.controlSocket,
            configuration: services
        )
        try await server.start()
        return server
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
