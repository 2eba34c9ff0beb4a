package import Huddle
import MeshEngine
import MeshTransport
package import MeshWire

/// How many fast messages a node has offered to one connection, and how many of them never left.
///
/// The transport drops a fast message that congestion control does not release in time.
package struct FastTotals: Equatable, Sendable {
    package var offered: UInt64 = 0
    package var dropped: UInt64 = 0

    /// Returns the increase since `earlier`; a new connection starts again at zero.
    package func increase(since earlier: FastTotals) -> FastTotals {
        guard offered >= earlier.offered, dropped >= earlier.dropped else { return self }
        return FastTotals(offered: offered - earlier.offered, dropped: dropped - earlier.dropped)
    }
}

extension Node {
    /// The totals of the connection to each peer.
    package var fastTotals: [NodeID: FastTotals] {
        var totals: [NodeID: FastTotals] = [:]
        for link in read(\.network.status).links {
            guard let transport = link.transport else { continue }
            totals[link.process.nodeID] = FastTotals(
                offered: transport.fastSent + transport.fastDropped,
                dropped: transport.fastDropped
            )
        }
        return totals
    }
}
