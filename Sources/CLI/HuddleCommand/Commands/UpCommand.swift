import Glibc
import Huddle
import HuddleConsole
import HuddleControl
import HuddleSQLite
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshNet
import MeshWire
import MeshStore

/// `huddle up`: runs a node, in the foreground or detached.
enum UpCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        if let parent: Int32 = try invocation.number("--parent", in: 1...Int32.max) {
            guard ProcessHardening.endWithParent(parent) else { return ExitCode.failure }
        }
        // Who passes a descriptor keeps stderr in a file: this is a node in the background.
        if invocation.has("--ready-descriptor") { Terminal.stampLog(file: Places.ofUser?.log) }
        var configuration = try configuration(invocation)
        let network: LateNetwork = try LateNetwork(invocation, places: configuration.places)
        configuration.interfaces = network.interfaces
        let role: ServerRole = try ServerRole(invocation, places: configuration.places)
        configuration.isServer = role.isServer
        if let file = try JoinFile(invocation), invocation.has("--detach"),
            let client = try? invocation.connect()
        {
            try role.check(against: client.ask(.status).decode())
            let greeting: Greeting = try file.join(through: client, at: invocation.peerAddresses())
            Terminal.print(
                invocation.wantsJSON
                    ? JSON(encoding: greeting).description : greeting.text(isForeground: false)
            )
            return ExitCode.success
        }
        guard !invocation.has("--detach") else { return try Detached.start(invocation) }
        do {
            return try await serve(invocation, configuration, network, role)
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
        NodeLog.attach(to: &configuration) { Terminal.log($0.printable) }
        configuration.servesClients = true
        configuration.remembersOffers = places.hasTransfers
        configuration.port = try invocation.number("--port", in: 0...UInt16.max) ?? 0
        configuration.featureLevel = try invocation.number(
            "--feature-level",
            in: 0...FeatureLevel.current.number
        )
        if invocation.has("--loopback") { configuration.reach = .loopback }
        if !invocation.has("--ephemeral") { configuration.useSQLite() }
        guard !(invocation.has("--room") && invocation.has("--no-room")) else {
            throw .usage("--room and --no-room are mutually exclusive", command: "up")
        }
        if let room = invocation.value("--room"), room.trimmed.isEmpty || room.utf8.count > 64 {
            throw .usage("a room name must be 1 to 64 bytes long", command: "up")
        }
        _ = try policy(invocation)
        _ = try invocation.address("--metrics")
        _ = try acceptPolicy(invocation)
        configuration.faults = try invocation.faultConditions()
        return configuration
    }

    private static func acceptPolicy(_ invocation: Invocation) throws(Failure) -> AcceptPolicy {
        let folder: FilePath =
            invocation.value("--accept-dir").map { FilePath(argument: $0) }
            ?? DownloadFolder.standard
        if case .file? = try? folder.kind() {
            throw .usage("--accept-dir: \(folder) is a file, not a folder", command: "up")
        }
        return AcceptPolicy(
            mode: try invocation.choice("--accept", AcceptPolicy.Mode.init) ?? .ask,
            folder: folder
        )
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
        _ configuration: NodeConfiguration,
        _ network: LateNetwork,
        _ role: ServerRole
    ) async throws(Failure) -> Int32 {
        let node: Node
        do {
            node = try await Node.start(configuration)
        } catch {
            throw Failure(error)
        }
        ServerProcess.reportCrashes(on: node.loop)
        if let name = invocation.value("--name") {
            RememberedName.save(name, configuration.places)
        }
        let ending = Ending()
        let path = try ControlSocketPath.path(invocation)
        let server: ControlServer
        var greeting: Greeting
        var metrics: MetricsServer?
        defer { withExtendedLifetime(metrics) {} }
        do throws(Failure) {
            try role.save()
            if let address = try invocation.address("--metrics") {
                metrics = try MetricsServer(address, controlSocket: path)
            }
            let alerts: DesktopAlerts? =
                invocation.has("--no-notify") ? nil : DesktopAlerts(socket: path)
            var services: Daemon.Configuration = Daemon.Configuration(
                version: Usage.version,
                accept: try acceptPolicy(invocation)
            )
            services.isEnteringRoom = true
            services.log = { Terminal.log($0.printable) }
            services.onNotice = {
                NoticesCommand.log($0)
                alerts?.show($0)
            }
            services.onOffers = { alerts?.show(arrived: $0, waiting: $1) }
            services.missingNetwork = { network.missing }
            services.onDown = { ending.end(ExitCode.success) }
            server = try ControlServer(node: node, path: path, configuration: services)
            try await server.start()
            greeting = try await enterRoom(invocation, node, at: network.addresses)
            try await role.checkMembership(of: node)
            greeting.waitingFor = network.missing.isEmpty ? nil : network.missing
            network.dialWhenResolved(with: node)
            await node.finishSaving()
            greeting.storeFailure = await node.storeFailure
            greeting.damagedDatabase = await node.damagedDatabase
            let notes: [String] = await node.storageNotes
            greeting.storageNotes = notes.isEmpty ? nil : notes
            let isUnused = await node.wasAlwaysAlone
            if isUnused, greeting.room == roomName(of: node), let room = greeting.room {
                await server.daemon.noteUnused(room: room)
            }
            await server.daemon.didEnterRoom()
        } catch {
            await node.stop()
            throw error
        }
        ending.followSignals()
        if let readiness = try Readiness(invocation) {
            readiness.tell(JSON(encoding: greeting))
            Terminal.log(greeting.logLine)
            if let path = greeting.damagedDatabase {
                Terminal.log(Status.warning(damagedDatabase: path).printable)
            }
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
        _ node: Node,
        at addresses: [SocketAddress]
    ) async throws(Failure) -> Greeting {
        var greeting = Greeting(node: node)
        guard !invocation.has("--no-room") else { return greeting }
        let policy = try policy(invocation)
        let file: JoinFile? = try JoinFile(invocation)
        let name: String? = invocation.value("--room")
        let hasSharedRoom: Bool = (try? await node.hasSharedRoom()) != false
        var room: Room?
        do {
            if name == nil, file == nil || hasSharedRoom {
                room = try await node.resumeRoom(at: addresses)
            }
            let rejection: Rejection? = await node.rejection
            greeting.wasRemoved = rejection == .removed ? true : nil
            // In a room of its own, the node would grant locks and export values as if it were the room.
            if let rejection, name == nil, file == nil {
                greeting.rejection = rejection.explanation
                return greeting
            }
            if room == nil { greeting.previousRoom = await node.roomToResume() }
            if room == nil, let file, name == nil || !hasSharedRoom {
                (room, greeting.hasJoined) = (try await file.join(node, at: addresses), true)
            } else if room == nil {
                room = try await node.createRoom(named: name ?? roomName(of: node), policy: policy)
                greeting.isNew = true
            }
            greeting.room = greeting.isNew ? room?.name : await node.nameOfRoom
            greeting.others = await (room?.members ?? []).filter { !$0.isLocal && $0.isPresent }
                .map { $0.name.isEmpty ? $0.node.shortFingerprint : $0.name }
        } catch let error as HuddleError {
            // 'huddle leave' came first: the node stays up, in no room.
            guard error.kind == .cancelled else { throw Failure(error) }
            greeting.room = nil
        } catch {
            throw error as? Failure ?? Failure("system", "\(error)")
        }
        return greeting
    }
}

extension Failure {
    init(_ error: HuddleError) {
        let isUsage = [.keyFile, .roomFile, .upgradeNeeded].contains(error.kind)
        self.init(
            error.kind.code,
            error.description,
            hint: error.commandHint ?? error.hint,
            exit: isUsage ? ExitCode.usage : ExitCode.failure
        )
    }
}
