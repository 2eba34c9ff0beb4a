import Glibc
import Huddle
import HuddleConsole
import HuddleControl
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshStore

/// `huddle up`: runs a node, in the foreground or detached.
enum UpCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        if let parent: Int32 = try invocation.number("--parent", in: 1...Int32.max) {
            guard ProcessHardening.endWithParent(parent) else { return ExitCode.failure }
        }
        // Who passes a descriptor keeps stderr in a file: this is a node in the background.
        if invocation.has("--ready-descriptor") { Terminal.stampLog() }
        let configuration = try configuration(invocation)
        guard !invocation.has("--detach") else { return try Detached.start(invocation) }
        do {
            return try await serve(invocation, configuration)
        } catch {
            try Readiness(invocation)?.tell(error.json)
            throw error
        }
    }

    private static func configuration(
        _ invocation: Invocation
    ) throws(Failure) -> NodeConfiguration {
        let places = try ControlSocketPath.places()
        var configuration = NodeConfiguration(
            name: try RememberedName.chosen(invocation, places),
            places: places
        )
        configuration.onVersionMismatch = {
            Terminal.log("\($0.address): \(JoinError.incompatible(theirs: Int($0.version)))")
        }
        configuration.port = try invocation.number("--port", in: 0...UInt16.max) ?? 0
        if invocation.has("--loopback") { configuration.reach = .loopback }
        guard !(invocation.has("--room") && invocation.has("--no-room")) else {
            throw .usage("--room and --no-room are mutually exclusive", command: "up")
        }
        if let room = invocation.value("--room"), room.trimmed.isEmpty || room.utf8.count > 64 {
            throw .usage("a room name must be 1 to 64 bytes long", command: "up")
        }
        _ = try policy(invocation)
        _ = try invocation.address("--metrics")
        configuration.faults = try invocation.faultConditions()
        return configuration
    }

    /// The rule of a new room, as the options say.
    private static func policy(_ invocation: Invocation) throws(Failure) -> PartitionPolicy {
        let survivor = try invocation.duration("--survivor")
        guard !invocation.has("--policy") || invocation.has("--room") else {
            throw .usage("--policy applies only to a new room and requires --room", command: "up")
        }
        switch invocation.value("--policy") {
        case "majority"?: return .majority(survivor: survivor)
        case nil where survivor == nil, "available"? where survivor == nil: return .available
        case nil, "available"?:
            throw .usage("--survivor requires --policy majority", command: "up")
        case let other?:
            throw .usage("--policy must be available or majority, not '\(other)'", command: "up")
        }
    }

    // MARK: Serving

    @MainActor
    private static func serve(
        _ invocation: Invocation,
        _ configuration: NodeConfiguration
    ) async throws(Failure) -> Int32 {
        let node: Node
        do {
            node = try await Node.start(configuration)
        } catch {
            throw Failure(error)
        }
        if let name = invocation.value("--name") {
            RememberedName.save(name, configuration.places)
        }
        let ending = Ending()
        let path = try ControlSocketPath.path(invocation)
        let server: ControlServer
        let greeting: Greeting
        var metrics: MetricsServer?
        defer { withExtendedLifetime(metrics) {} }
        do throws(Failure) {
            if let address = try invocation.address("--metrics") {
                metrics = try MetricsServer(address, controlSocket: path)
            }
            server = try ControlServer(
                node: node,
                path: path,
                version: Usage.version,
                onNotice: NoticesCommand.log,
                onDown: { ending.end(ExitCode.success) }
            )
            try await server.start()
            greeting = try await enterRoom(invocation, node)
            let isUnused = await node.wasAlwaysAlone
            if isUnused, greeting.room == roomName(of: node), let room = greeting.room {
                await server.noteUnused(room: room)
            }
        } catch {
            await node.stop()
            throw error
        }
        ending.followSignals()
        if let readiness = try Readiness(invocation) {
            readiness.tell(JSON(encoding: greeting))
            Terminal.log(greeting.logLine)
        } else if invocation.wantsJSON {
            Terminal.print(JSON(encoding: greeting).description)
        } else {
            Terminal.print(greeting.text(isForeground: true))
        }
        let code = await ending.wait()
        if code != ExitCode.success {
            Terminal.log("shutting down…")
        } else if invocation.has("--ready-descriptor") {
            Terminal.log("shutting down on request")
        }
        await node.stop()
        await server.stop()
        return code
    }

    /// What a room is called that nobody asked for.
    private static func roomName(of node: Node) -> String {
        "\(node.configuration.displayName)'s room"
    }

    /// Makes, resumes or waits for a room, as the options say.
    private static func enterRoom(
        _ invocation: Invocation,
        _ node: Node
    ) async throws(Failure) -> Greeting {
        var greeting = Greeting(node: node)
        guard !invocation.has("--no-room") else { return greeting }
        let policy = try policy(invocation)
        do {
            if let name = invocation.value("--room") {
                greeting.room = try await node.createRoom(named: name, policy: policy).name
                greeting.isNew = true
            } else if let room = try await node.resumeRoom() {
                greeting.room = await node.nameOfRoom
                greeting.others = await room.members.filter { !$0.isLocal && $0.isPresent }.map(
                    \.name
                )
            } else {
                greeting.room =
                    try await node.createRoom(named: roomName(of: node), policy: policy).name
                greeting.isNew = true
            }
        } catch {
            // 'huddle leave' came first: the node stays up, in no room.
            guard error.kind == .cancelled else { throw Failure(error) }
            greeting.room = nil
        }
        return greeting
    }
}

/// What a node says when it is up.
struct Greeting: Codable, Sendable {
    var name: String
    var fingerprint: String
    var port: UInt16
    var pid: Int32 = getpid()
    @Nullable var room: String?
    var isNew = false
    var others: [String] = []

    init(node: Node) {
        name = node.configuration.displayName
        fingerprint = node.id.fingerprint
        port = node.port
    }

    /// The first line of a background node's log.
    var logLine: String {
        let place = room.map { isNew ? "new room \($0.printable)" : "room \($0.printable)" }
        return
            "\(name.printable) is up: \(fingerprint.prefix(8)), UDP \(port), pid \(pid), "
            + (place ?? "no room")
    }

    func text(isForeground: Bool) -> String {
        let short = fingerprint.prefix(8)
        var head = "\(Style.green("✓")) \(Style.bold(name.printable)) is up"
        head += "  \(short)  UDP \(port)"
        if !isForeground { head += "  pid \(pid)" }
        var lines = [head]
        if let room {
            let shown = Style.bold(room.isEmpty ? "(name not known yet)" : room.printable)
            if isNew {
                lines.append("  new room \(shown); run 'huddle invite' to invite others")
            } else if others.isEmpty {
                lines.append("  resumed room \(shown); no other members are reachable yet")
            } else {
                let names = others.map(\.printable).joined(separator: ", ")
                lines.append("  resumed room \(shown) with \(names)")
            }
        } else {
            lines.append("  not in a room; join one with 'huddle join CODE'")
        }
        if isForeground {
            lines.append(
                Style.dim("  press Ctrl-C to stop; run other commands in another terminal")
            )
        }
        return lines.joined(separator: "\n")
    }
}

extension Failure {
    init(_ error: HuddleError) {
        let isUsage = error.kind == .keyFile || error.kind == .roomFile
        self.init(
            error.kind.code,
            error.description,
            hint: error.hint,
            exit: isUsage ? ExitCode.usage : ExitCode.failure
        )
    }
}
