import HuddleConsole
import MeshFaults
import MeshNet
import MeshWire
import Synchronization

/// Carries the frames between the command and the gateway, and holds a new flow back until its proxy is ready.
final class ExecLink: Sendable {
    private struct State: ~Copyable {
        var ring: FrameRing
        var emulator: NetworkEmulator
        /// The frames that wait for each flow that is being opened.
        var opening: [Flow: [[UInt8]]] = [:]
        var open: Set<Flow> = []
        /// A queue's clock must not run backwards, although frames from different processors may.
        var latest: Instant = SystemClock.now()
    }

    private static let flowLimit: Int = 4096
    private static let waitingLimit: Int = 256
    /// The frames that are read before those that are due get their turn.
    private static let batch: Int = 64

    private let state: Mutex<State>
    private let proxy: FlowProxy
    private let commandInterface: Int32
    private let gatewayInterface: Int32
    private let flowLimit: Int

    /// `rules` are for the command's side; the caller must be in the machine's own network.
    init(ring: consuming FrameRing, rules: FaultRules, network: ExecNetwork, proxy: FlowProxy) {
        let descriptor: Int32 = ring.descriptor
        state = Mutex(
            State(
                ring: ring,
                emulator: NetworkEmulator(rules, headerBytes: EthernetFrame.overheadBytes)
            )
        )
        self.proxy = proxy
        commandInterface = network.command.interface
        gatewayInterface = network.gateway.interface
        // A flow has two sockets, and may have a listener of its own.
        flowLimit = ServerProcess.raiseFileLimit(to: 3 * Self.flowLimit + 64) / 3 - 20
        onThread { [self] in
            while true { _ = waitReadable([descriptor], until: state.withLock { forward(&$0) }) }
        }
    }

    /// How long no frame has been under way.
    var idleTime: Duration {
        state.withLock { $0.emulator.heldCount > 0 ? .zero : SystemClock.now() - $0.latest }
    }

    /// Moves the frames that have arrived or are due, and returns when the next is due.
    private func forward(_ state: inout State) -> Instant? {
        for _ in 0..<Self.batch {
            guard let frame = state.ring.receive() else { break }
            guard EthernetFrame(frame.bytes, nodeCount: 2)?.receiver != nil else { continue }
            let direction: FaultDirection =
                frame.interface == commandInterface ? .outgoing : .incoming
            var route: NetworkEmulator.Route = NetworkEmulator.Route(
                direction,
                address: .any(.ipv4)
            )
            route.ecn = EthernetFrame.ecn(of: frame.bytes)
            state.latest = max(state.latest, frame.arrival)
            let deliveries: [Delivery]? = state.emulator.submit(
                frame.bytes.raw,
                on: route,
                now: state.latest
            )
            if NetworkEmulator.passesAtOnce(deliveries) { deliver(frame.bytes, direction, &state) }
        }
        let now: Instant = SystemClock.now()
        while let datagram = state.emulator.popDue(now: now) {
            deliver(EthernetFrame.bytes(of: datagram), datagram.route.direction, &state)
        }
        return state.emulator.deadline
    }

    private func deliver(_ frame: [UInt8], _ direction: FaultDirection, _ state: inout State) {
        guard direction == .outgoing else { return state.ring.send(frame, on: commandInterface) }
        guard let flow = Flow(frame: frame), !state.open.contains(flow) else {
            return state.ring.send(frame, on: gatewayInterface)
        }
        guard flow.kind != .ping else {
            // The gateway would answer for any address, even one that does not exist.
            if Self.isMachine(flow.destination) { state.ring.send(frame, on: gatewayInterface) }
            return
        }
        if let count = state.opening[flow]?.count {
            if count < Self.waitingLimit { state.opening[flow]?.append(frame) }
            return
        }
        guard state.open.count + state.opening.count < flowLimit else { return }
        state.opening[flow] = [frame]
        proxy.open(
            flow,
            onReady: { self.release(flow) },
            onEnd: { _ = self.state.withLock { $0.open.remove(flow) } }
        )
    }

    private func release(_ flow: Flow) {
        state.withLock { state in
            state.open.insert(flow)
            for frame in state.opening.removeValue(forKey: flow) ?? [] {
                state.ring.send(frame, on: gatewayInterface)
            }
        }
    }

    private static func isMachine(_ address: SocketAddress) -> Bool {
        ExecNetwork.isGateway(address)
            || ((try? Interfaces.list()) ?? []).flatMap(\.addresses).contains {
                $0.address.with(port: 0) == address
            }
    }
}
