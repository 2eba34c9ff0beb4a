import HuddleStorage
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshNet
import MeshStore
import MeshTransport
import MeshWire

/// What a node is made of, each piece opened in the order in which a failure is cheapest.
struct NodeParts: ~Copyable {
    let id: NodeID
    let configuration: NodeConfiguration
    let loop: EventLoop
    let engine: Engine
    let socket: FaultySocket
    let discovery: DiscoverySockets?
    /// `nil` for a node that does not leave its machine or simulation.
    let host: HostNetwork?
    let storage: RoomStorage
    let secrets: any SecretSource

    init(_ configuration: NodeConfiguration) throws(HuddleError) {
        var secrets = SystemSecrets()
        let (isEphemeral, keyFile) = (configuration.isEphemeral, configuration.places.keyFile)
        let identity =
            isEphemeral ? Self.identity(configuration, &secrets) : try Self.identity(keyFile)
        let lock: InstanceLock? = isEphemeral ? nil : try Self.lock(keyFile)
        let port = try Self.port(configuration)
        let loop: EventLoop
        do {
            loop = try EventLoop(busyPolling: configuration.busyPolling)
        } catch {
            throw HuddleError(.system, "cannot create the node's event loop: \(error)")
        }
        var engineConfiguration = EngineConfiguration(
            incarnation: secrets.word(),
            seed: secrets.word(),
            hardwareAES: Sodium.hasHardwareAES,
            dataPort: port.port
        )
        engineConfiguration.profile = configuration.profile.inner
        engineConfiguration.locksSecrets = true
        engineConfiguration.endpoint.offersAEGIS = Sodium.hasAEGIS
        if isEphemeral {
            engineConfiguration.kind = configuration.identitySeed == nil ? .temporary : .ephemeral
        } else if configuration.makeDatabase != nil {
            engineConfiguration.kind = .durable(store: 0)
        }
        if let path = configuration.personKeyFile {
            engineConfiguration.person = try Self.identity(path)
        }
        configuration.apply(to: &engineConfiguration)
        let engine = Engine(
            configuration: engineConfiguration,
            identity: identity,
            secrets: secrets,
            now: loop.now
        )
        id = identity.nodeID
        self.configuration = configuration
        self.loop = loop
        self.engine = engine
        socket = FaultySocket(
            .machine(port),
            seed: configuration.faultSeed ^ identity.nodeID.words.0,
            conditions: configuration.faults ?? LinkConditions()
        )
        self.secrets = secrets
        discovery = Self.discovery(configuration)
        host = configuration.reach == .loopback ? nil : HostNetwork(names: configuration.interfaces)
        storage = RoomStorage(
            isEphemeral ? nil : RoomStore(path: configuration.places.rooms),
            database: configuration.makeDatabase?()
        )
        storage.hold(lock)
    }

    /// The parts of a node in a simulation: all that it has of a machine is given.
    init(_ configuration: NodeConfiguration, in place: SimulatedPlace) {
        var secrets = place.secrets
        let identity = place.disk?.identity ?? Self.identity(configuration, &secrets)
        place.disk?.identity = identity
        var engineConfiguration = EngineConfiguration(
            incarnation: secrets.word(),
            seed: secrets.word(),
            dataPort: place.port.address.port
        )
        engineConfiguration.unixOrigin = place.unixOrigin
        if place.disk?.isDurable == true { engineConfiguration.kind = .durable(store: 0) }
        engineConfiguration.profile = configuration.profile.inner
        configuration.apply(to: &engineConfiguration)
        engine = Engine(
            configuration: engineConfiguration,
            identity: identity,
            secrets: secrets.fork(),
            now: place.loop.now
        )
        id = identity.nodeID
        self.configuration = configuration
        loop = place.loop
        socket = FaultySocket(
            .simulated(place.port),
            seed: configuration.faultSeed ^ identity.nodeID.words.0,
            conditions: configuration.faults ?? LinkConditions()
        )
        discovery = nil
        host = nil
        storage =
            if let disk = place.disk { RoomStorage(disk, on: place.loop) } else {
                RoomStorage(nil, database: nil)
            }
        self.secrets = secrets.fork()
    }

    private static func identity(
        _ configuration: NodeConfiguration,
        _ secrets: inout some SecretSource
    ) -> Identity {
        guard let seed = configuration.identitySeed else { return Identity(from: &secrets) }
        return Identity(seed: seed.raw)
    }

    private static func identity(_ path: String) throws(HuddleError) -> Identity {
        var secrets = SystemSecrets()
        do {
            return try KeyFile.loadOrCreate(path, from: &secrets).identity
        } catch {
            throw HuddleError(.keyFile, error.description)
        }
    }

    private static func lock(_ path: String) throws(HuddleError) -> InstanceLock {
        do {
            return try InstanceLock(keyFile: path)
        } catch {
            switch error {
            case .held:
                throw HuddleError(
                    .identityInUse,
                    error.description,
                    hint: "stop that node, or give this one other folders",
                    commandHint:
                        "stop it with 'huddle down', or set HUDDLE_HOME to another folder for this node"
                )
            case .system: throw HuddleError(.system, error.description)
            }
        }
    }

    private static func port(_ configuration: NodeConfiguration) throws(HuddleError) -> DataPort {
        let isLocal: Bool = configuration.reach == .loopback
        let path: String = configuration.places.state + (isLocal ? "/loopback-port" : "/port")
        let file: PortFile? = configuration.isEphemeral ? nil : PortFile(path: path)
        let previous: UInt16? = file?.load()
        // Programs count down, so that they leave the first port to `huddle up`.
        let defaults: [UInt16] =
            isLocal ? [] : file == nil ? HostNetwork.ports.reversed() : Array(HostNetwork.ports)
        let preferred: [UInt16] =
            configuration.port == 0 ? [previous].compactMap(\.self) + defaults : []
        let scope: DataPort.Scope = isLocal ? .loopback : .everywhere
        var options: UDPSocket.Options = UDPSocket.Options()
        options.bufferBytes = configuration.socketBufferBytes ?? options.bufferBytes
        options.reportsErrors = true
        do {
            var opened: DataPort?
            for number in preferred where opened == nil {
                opened = try? DataPort(port: number, scope: scope, options: options)
            }
            let port: DataPort =
                if let opened { opened } else {
                    try DataPort(port: configuration.port, scope: scope, options: options)
                }
            // A disk that refuses this also refuses the room, and that failure is reported.
            if previous == nil || configuration.port != 0 { try? file?.save(port.port) }
            return port
        } catch {
            guard error.isAddressInUse else {
                throw HuddleError(
                    .system,
                    "UDP port \(configuration.port) cannot be opened: \(error)"
                )
            }
            throw HuddleError(
                .portInUse,
                "UDP port \(configuration.port) is in use by another process",
                hint: "choose another port, or 0 for a free one",
                commandHint: "choose another port with --port, or omit --port to use a free port"
            )
        }
    }

    /// Discovery is a help, never a need: without it members are found by address.
    private static func discovery(_ configuration: NodeConfiguration) -> DiscoverySockets? {
        guard configuration.isDiscovering else { return nil }
        var options = DiscoverySockets.Options(port: configuration.discoveryPort)
        options.interfaceNames = configuration.interfaces?.union(["lo"])
        if configuration.reach == .loopback {
            options.interfaceNames = ["lo"]
            options.families = [.ipv4]
        }
        return try? DiscoverySockets(options: options)
    }
}
