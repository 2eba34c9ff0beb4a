import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// Continues the flows that arrive at the gateway with sockets of the machine itself.
///
/// It connects onward before the gateway's kernel sees a flow's first packet. That kernel therefore refuses a
/// connection exactly if the real server does, and both ends of the link are the kernel's own TCP.
final class FlowProxy: Sendable {
    /// A connection to a server, which waits for the command's handshake to finish.
    private struct Pending {
        let outside: FlowSocket
        let expiry: Instant
        let onEnd: @Sendable () -> Void
    }

    private struct Listener {
        let socket: FlowSocket
        var pending: [SocketAddress: Pending] = [:]
    }

    /// The kernel gives a handshake up after 63 s.
    private static let handshakeTime: Duration = .seconds(65)
    private static let datagramIdleTime: Duration = .seconds(120)

    private let gateway: NetworkNamespace
    private let ports: MachinePorts
    private let listeners: Mutex<[SocketAddress: Listener]> = Mutex([:])
    private let uploads: Atomic<Int> = Atomic(0)

    init(gateway: NetworkNamespace, ports: MachinePorts) {
        self.gateway = gateway
        self.ports = ports
    }

    /// Whether the command may still send on a connection.
    var hasUploads: Bool { uploads.load(ordering: .relaxed) > 0 }

    /// Prepares for a flow on a new thread; the caller must be in the machine's own network.
    ///
    /// `onReady` is called when the gateway may see the flow, even if it will refuse it; `onEnd` follows.
    func open(
        _ flow: Flow,
        onReady: @escaping @Sendable () -> Void,
        onEnd: @escaping @Sendable () -> Void
    ) {
        onThread { [self] in
            let target: SocketAddress = ports.target(of: flow)
            do throws(SystemError) {
                let isStream: Bool = flow.kind != .datagrams
                let outside: FlowSocket =
                    try isStream ? .stream(to: target) : .datagrams(to: target)
                try gateway.enter()
                guard !isStream else {
                    let expiry: Instant = SystemClock.now() + Self.handshakeTime
                    try expect(flow, Pending(outside: outside, expiry: expiry, onEnd: onEnd))
                    return onReady()
                }
                let inside: FlowSocket = try .datagrams(from: flow.destination, to: flow.source)
                onReady()
                Self.relayDatagrams(between: [inside, outside])
            } catch {
                onReady()
            }
            onEnd()
        }
    }

    private func expect(_ flow: Flow, _ pending: Pending) throws(SystemError) {
        let replaced: Pending? = try listeners.withLock { listeners throws(SystemError) in
            if listeners[flow.destination] == nil {
                let socket: FlowSocket = try .listener(at: flow.destination)
                listeners[flow.destination] = Listener(socket: socket)
                onThread { [self, descriptor = socket.descriptor] in
                    accept(at: flow.destination, descriptor)
                }
            }
            return listeners[flow.destination]?.pending.updateValue(pending, forKey: flow.source)
        }
        replaced?.onEnd()
    }

    /// Serves a listener, and closes it when no flow waits, so that the next one can be refused.
    private func accept(at address: SocketAddress, _ descriptor: Int32) {
        var isOpen: Bool = true
        while isOpen {
            _ = waitReadable([descriptor], within: .seconds(1))
            let expired: [Pending] = listeners.withLock { listeners in
                guard var listener = listeners.removeValue(forKey: address) else {
                    preconditionFailure("only this thread removes it")
                }
                while let (inside, peer) = listener.socket.accept() {
                    guard let pending = listener.pending.removeValue(forKey: peer) else {
                        inside.reset()
                        continue
                    }
                    relayStream(inside, pending)
                }
                let now: Instant = SystemClock.now()
                let expired: [Pending] = listener.pending.values.filter { $0.expiry <= now }
                listener.pending = listener.pending.filter { $0.value.expiry > now }
                isOpen = !listener.pending.isEmpty
                if isOpen { listeners[address] = listener }
                return expired
            }
            for pending in expired { pending.onEnd() }
        }
    }

    private func relayStream(_ inside: FlowSocket, _ pending: Pending) {
        let download: Handover<Void> = Handover()
        uploads.add(1, ordering: .relaxed)
        onThread { download.put(Self.copy(from: pending.outside, to: inside)) }
        onThread { [self] in
            Self.copy(from: inside, to: pending.outside)
            uploads.subtract(1, ordering: .relaxed)
            download.take()
            pending.onEnd()
        }
    }

    private static func copy(from source: FlowSocket, to sink: FlowSocket) {
        while true {
            guard let bytes = source.receive() else { return sink.reset() }
            guard !bytes.isEmpty else { return sink.finish() }
            guard sink.send(bytes) else { return }
        }
    }

    private static func relayDatagrams(between sockets: [FlowSocket]) {
        while case let ready = waitReadable(sockets.map(\.descriptor), within: datagramIdleTime),
            ready.contains(true)
        {
            for index in sockets.indices where ready[index] {
                if let bytes = sockets[index].receive() { sockets[1 - index].send(bytes) }
            }
        }
    }
}
