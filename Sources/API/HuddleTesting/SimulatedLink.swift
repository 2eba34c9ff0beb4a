import Huddle
import MeshFaults
import MeshWire
import Synchronization

/// A node's port on the simulation's virtual network.
final class SimulatedLink: SimulatedPort {
    private struct Receiver {
        weak var node: Node?
    }

    let index: Int
    let loop: SimulatedLoop
    private let core: SimulationCore
    private let receiver: Mutex<Receiver> = Mutex(Receiver())

    init(index: Int, core: SimulationCore, loop: SimulatedLoop) {
        self.index = index
        self.core = core
        self.loop = loop
    }

    var address: SocketAddress { SocketAddress(node: index) }

    func attach(_ node: Node) {
        receiver.withLock { $0.node = node }
    }

    func send(_ batch: DatagramBatch) {
        core.state.withLock { state in
            guard !state.isClosed, state.links[index] != nil else { return }
            for entry in batch.entries {
                entry.destination.forEachNode(of: state.links.count, from: index) { to in
                    guard let link = state.links[to] else { return }
                    state.network.send(batch.bytes(of: entry), from: index, to: to) {
                        .datagram($0, from: address, to: link)
                    }
                }
            }
        }
    }

    /// Records a datagram and passes it to the node, which replies in the same turn.
    func deliver(_ bytes: [UInt8], from sender: SocketAddress) {
        guard !loop.postpone({ self.deliver(bytes, from: sender) }) else { return }
        core.state.withLock { state in
            state.delivered.datagrams += 1
            state.delivered.bytes += bytes.count
            state.mix(UInt64(bitPattern: core.now.nanoseconds))
            state.mix(sender.low << 16 ^ address.low)
            state.mix(SipHash.hash(bytes.raw))
        }
        core.touch(loop)
        receiver.withLock { $0.node }?.assumeIsolated { $0.receive(bytes.raw, from: sender) }
    }
}
