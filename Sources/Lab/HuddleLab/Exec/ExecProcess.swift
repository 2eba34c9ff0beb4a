import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshFaults
import MeshNet
import MeshWire
import Synchronization

/// The process that owns the link of `huddle lab exec`, until the command has ended and its last packets have arrived.
///
/// It is root in a user namespace of its own, but stays in the machine's network; only single threads leave that.
enum ExecProcess {
    struct Request: Codable, Sendable {
        let conditions: String
        let traces: [TraceFile]
        let direction: FaultDirection
        let seed: UInt64
        /// The process that becomes the command.
        let command: Int32
    }

    /// What `nsenter` needs to put the command behind the link.
    struct Reply: Codable, Sendable { let options: [String] }

    /// How soon the command can reach a server that starts after it.
    private static let portInterval: Duration = .milliseconds(200)
    /// A connection that the command has left is given up after so long without a packet.
    private static let stallTime: Duration = .seconds(10)
    private static let lingerLimit: Duration = .seconds(600)

    static func run(_ request: Request) throws(Failure) {
        let conditions: LinkConditions =
            (try? TraceLibrary(request.traces).parse(request.conditions))?.conditions
            ?? LinkConditions()
        var rules: FaultRules = FaultRules(seed: request.seed)
        rules.add(FaultRule(conditions, direction: request.direction))
        let made: Handover<Result<(ExecNetwork, RingHolder), Failure>> = Handover()
        onThread {
            made.put(Result { () throws(Failure) in try makeNetwork(usesECN: conditions.usesECN) })
        }
        let parts: (network: ExecNetwork, ring: RingHolder) = try made.take().get()
        var network: ExecNetwork = parts.network
        let ports: MachinePorts = MachinePorts()
        try network.route(ports.refresh())
        let proxy: FlowProxy = FlowProxy(gateway: network.gateway.namespace, ports: ports)
        let link: ExecLink = ExecLink(
            ring: parts.ring.take(),
            rules: rules,
            network: network,
            proxy: proxy
        )
        writeLine(
            Reply(options: ["--user=/proc/\(getpid())/ns/user", "--net=\(network.command.path)"]),
            to: 1
        )
        while kill(request.command, 0) == 0 || errno == EPERM {
            _ = waitReadable([], within: portInterval)
            // Nobody is left to hear of a failure, and the ports that are routed go on working.
            try? network.route(ports.refresh())
        }
        let deadline: Instant = SystemClock.now() + lingerLimit
        // Two looks in a row, so that the proxy has had time for the last frame that the link has delivered.
        var idleCount: Int = 0
        while idleCount < 2, SystemClock.now() < deadline {
            idleCount = link.idleTime > (proxy.hasUploads ? stallTime : .zero) ? idleCount + 1 : 0
            _ = waitReadable([], within: .milliseconds(50))
        }
    }

    /// Moves the calling thread into the network between the two hosts, and builds them.
    private static func makeNetwork(usesECN: Bool) throws(Failure) -> (ExecNetwork, RingHolder) {
        let ring: RingHolder
        do {
            try NetworkNamespace.enterNew()
            ring = RingHolder(try FrameRing())
        } catch {
            throw Failure("lab", "cannot create the link: \(error)")
        }
        HostNetwork.silenceOwnPorts()
        return (try ExecNetwork(usesECN: usesECN), ring)
    }
}

/// Takes a ring, which cannot be copied, to another thread.
private final class RingHolder: Sendable {
    private let ring: Mutex<FrameRing?>

    init(_ ring: consuming FrameRing) { self.ring = Mutex(consume ring) }

    func take() -> FrameRing {
        guard let taken = ring.withLock({ $0.take() }) else {
            preconditionFailure("it is taken once")
        }
        return taken
    }
}
