import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleDesktop
import HuddleSQLite
import HuddleStorage
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshNet
import MeshWire
import MeshStore

/// `huddle up`: runs a node, in the foreground or detached.
enum UpCommand {
    @MainActor
    static func run(_ given: Invocation) async throws(Failure) -> Int32 {
        let limits: RememberedLimits = try RememberedLimits(
            given,
            places: ControlSocketPath.places()
        )
        let invocation: Invocation = limits.invocation
        if let parent: Int32 = try invocation.number("--parent", in: 1...Int32.max) {
            guard ProcessHardening.endWithParent(parent) else { return ExitCode.failure }
        }
        // Otherwise the heap shrinks after each large message, and the next one pays for page faults.
        ProcessMemory.mapPieces(above: 8 << 20)
        // Who passes a descriptor keeps stderr in a file: this is a node in the background.
        if invocation.has("--ready-descriptor") { Terminal.stampLog(file: Places.ofUser?.log) }
        var configuration = try configuration(invocation)
        let network: LateNetwork = try LateNetwork(invocation, places: configuration.places)
        configuration.interfaces = network.interfaces
        let role: ServerRole = try ServerRole(invocation, places: configuration.places)
        configuration.isServer = role.isServer
        // The node writes for its clients, and each of them sends its own fences.
        configuration.inheritedFences = []
        // A node that is started again repeats no trial of the last one.
        configuration.faultSeed = .random(in: .min ... .max)
        var tries: Int = 0
        while true {
            if let greeting = try useRunningNode(invocation, role) {
                return show(greeting, invocation)
            }
            try refuseSystemSocket(invocation)
            do throws(Failure) {
                guard !invocation.has("--detach") else { return try Detached.start(given) }
                return try await serve(limits, configuration, network, role)
            } catch {
                try Readiness(invocation)?.tell(error.json)
                // Another run of the same command was quicker, or the last node is still stopping.
                tries += 1
                guard error.code == HuddleError.Kind.identityInUse.code, invocation.has("--resume"),
                    !invocation.has("--ready-descriptor"), tries < 10
                else { throw error }
            }
        }
    }

    /// Returns the greeting of a node that is running already, if the options allow for one.
    private static func useRunningNode(
        _ invocation: Invocation,
        _ role: ServerRole
    ) throws(Failure) -> Greeting? {
        let file: JoinFile? = try JoinFile(invocation)
        // The command that has started a detached node looks for the running one.
        guard !invocation.has("--ready-descriptor") else { return nil }
        if invocation.has("--resume") {
            return try WantedNode(invocation, policy: policy(invocation)).confirm()
        }
        guard let file, invocation.has("--detach"), let client = try? invocation.connect() else {
            return nil
        }
        try role.check(against: client.ask(.status).decode())
        return try file.join(through: client, at: invocation.peerAddresses())
    }

    /// Throws if a node with this account's files would take the place of the system's.
    private static func refuseSystemSocket(_ invocation: Invocation) throws(Failure) {
        let path: String = try ControlSocketPath.path(invocation)
        guard path == ControlClient.systemSocket, !invocation.has("--group") else { return }
        throw Failure(
            "systemNode",
            "\(path) is the socket of the system's node, which systemd runs",
            hint:
                "run 'systemctl start huddle', or unset HUDDLE_SOCKET to start a node of your own",
            exit: ExitCode.usage
        )
    }

    private static func show(_ greeting: Greeting, _ invocation: Invocation) -> Int32 {
        Terminal.print(
            invocation.wantsJSON
                ? JSON(encoding: greeting).description : greeting.text(isForeground: false)
        )
        return ExitCode.success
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
        if invocation.has("--loopback") { configuration.reach = .loopback }
        if !invocation.has("--ephemeral") { configuration.useSQLite() }
        if invocation.has("--no-room"),
            let other = ["--room", "--resume"].first(where: invocation.has)
        {
            throw .usage("\(other) and --no-room are mutually exclusive", command: "up")
        }
        if let room = invocation.value("--room"), room.trimmed.isEmpty || room.utf8.count > 64 {
            throw .usage("a room name must be 1 to 64 bytes long", command: "up")
        }
        _ = try policy(invocation)
        _ = try invocation.address("--metrics")
        _ = try acceptPolicy(invocation)
        _ = try group(invocation)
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
        if invocation.has("--accept-dir"), (try? folder.kind()) != nil,
            let reason = whyNotWritable("\(folder)")
        {
            throw .usage("--accept-dir: cannot write to \(folder): \(reason)", command: "up")
        }
        return AcceptPolicy(
            mode: try invocation.choice("--accept", AcceptPolicy.Mode.init) ?? .ask,
            folder: folder
        )
    }

    private static func group(_ invocation: Invocation) throws(Failure) -> LocalGroup? {
        guard let name = invocation.value("--group") else { return nil }
        guard let group = LocalGroup(named: name), group.hasCurrentProcess || geteuid() == 0 else {
            throw .usage("--group: this account is in no group '\(name.printable)'", command: "up")
        }
        return group
    }

    /// The policy that the options choose, if they choose one.
    private static func policy(_ invocation: Invocation) throws(Failure) -> PartitionPolicy? {
        let survivor = try invocation.duration("--survivor")
        if let option = ["--policy", "--survivor"].first(where: invocation.has),
            !invocation.has("--room")
        {
            throw .usage(
                "\(option) requires --room",
                hint: "to change the policy of an existing room, run 'huddle policy'",
                command: "up"
            )
        }
        switch invocation.value("--policy") {
        case nil where survivor == nil: return nil
        case "majority"?, nil: return .majority(survivor: survivor)
        case "available"? where survivor == nil: return .available
        case "available"?: throw .usage("--survivor requires --policy majority", command: "up")
        case let other?:
            throw .usage("--policy must be available or majority, not '\(other)'", command: "up")
        }
    }

    // MARK: Serving

    @MainActor
    private static func serve(
        _ limits: RememberedLimits,
        _ configuration: NodeConfiguration,
        _ network: LateNetwork,
        _ role: ServerRole
    ) async throws(Failure) -> Int32 {
        let invocation: Invocation = limits.invocation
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
        let startup: Startup = Startup(isDetached: invocation.has("--ready-descriptor"))
        let firstPath: String = try ControlSocketPath.path(invocation)
        // The default place changes at a logout.
        let path: @Sendable () -> String = {
            (try? ControlSocketPath.path(invocation)) ?? firstPath
        }
        if Directories.nodeHome != nil { makeDirectories(configuration.places.runtime) }
        let server: ControlServer
        var greeting: Greeting
        var metrics: MetricsServer?
        defer { withExtendedLifetime(metrics) {} }
        do throws(Failure) {
            try role.save()
            try limits.save()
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
            services.missingNetwork = { network.missing + startup.missing }
            services.options = WantedNode(invocation, policy: try policy(invocation)).options
            services.isStarting = { startup.isRunning }
            services.leftRooms = LeftRooms(configuration.places)
            services.group = try group(invocation)
            services.onDown = { ending.end(ExitCode.success) }
            server = try ControlServer(node: node, path: path(), configuration: services)
            try await server.start()
            startup.report(server.daemon)
            greeting = try await RoomEntrance(
                invocation: invocation,
                node: node,
                policy: policy(invocation),
                network: network,
                ending: ending
            ) { [daemon = server.daemon] obstacle in
                startup.wait(for: obstacle)
                // Requests, and above all 'down', must not wait for the inviter too.
                await daemon.didEnterRoom()
            }.enter()
            try await role.checkMembership(of: node)
            greeting.waitingFor = network.missing.isEmpty ? nil : network.missing
            greeting.remembered = limits.recalled.isEmpty ? nil : limits.recalled
            network.dialWhenResolved(with: node)
            await node.perform { await $0.rooms.finishSaving() }
            greeting.storeFailure = await node.read(\.rooms.storage.failure)
            greeting.damagedDatabase = await node.read(\.rooms.storage.damagedPath)
            let notes: [String] = await node.read(\.rooms.notes)
            greeting.storageNotes = notes.isEmpty ? nil : notes
            let isUnused = await node.read(\.rooms.wasAlwaysAlone)
            if isUnused, greeting.room == RoomEntrance.defaultName(of: node),
                let room = greeting.room
            {
                await server.daemon.noteUnused(room: room)
            }
            await server.daemon.didEnterRoom()
        } catch {
            await node.stop()
            throw error
        }
        await startup.finish(server.daemon)
        ending.followSignals()
        PowerMonitor.start(
            willSuspend: { await node.perform { await $0.stay.primary.prepareForSleep() } },
            didResume: { await node.read { $0.stay.primary.didWake() } }
        )
        if let readiness = try Readiness(invocation) {
            readiness.tell(JSON(encoding: greeting))
            Terminal.log(greeting.logLine)
            if let path = greeting.damagedDatabase {
                Terminal.log(Status.warning(damagedDatabase: path).printable)
            }
        } else if invocation.wantsJSON {
            Terminal.print(JSON(encoding: greeting).description)
        } else {
            Terminal.print(greeting.text(isForeground: !startup.isService))
        }
        let code = await ending.wait()
        startup.announceStop()
        if code != ExitCode.success {
            Terminal.log("shutting down…")
        } else if invocation.has("--ready-descriptor") {
            Terminal.log("shutting down on request")
        }
        await node.stop()
        await server.stop()
        return code
    }
}

extension Failure {
    init(_ error: HuddleError) {
        let isUsage = [.keyFile, .roomFile].contains(error.kind)
        self.init(
            error.kind.code,
            error.description,
            hint: error.commandHint ?? error.hint,
            exit: isUsage ? ExitCode.usage : ExitCode.failure
        )
    }
}
