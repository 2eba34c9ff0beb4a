import MeshEngine
import MeshTransport
public import MeshWire

/// The recent quality of the connection to another member.
public struct LinkStatistics: Hashable, Sendable {
    /// The way that packets take to a member.
    public enum Path: Hashable, Sendable {
        /// Straight to this address.
        case direct(SocketAddress)
        /// Through another member, if it is known.
        case relayed(by: NodeID?)
        /// There is no connection.
        case disconnected
    }

    /// The other member; ``Participant/node`` names the same key.
    public let node: NodeID
    /// The way that packets take.
    public let path: Path
    /// The mean round-trip time of the last 4 s; `nil` while the member does not answer.
    public let roundTrip: Duration?
    /// The mean difference between consecutive round-trip times; `nil` likewise.
    public let jitter: Duration?
    /// The share of the packets sent in the last 8 s that were lost, from 0 to 1.
    public let loss: Double
}

extension Room {
    /// The connection to each other member, in the order of ``members``.
    ///
    /// An idle link is probed rarely, unless this is read at least every 3 s.
    public var links: [LinkStatistics] {
        get async {
            await node.read { [stay] components in
                guard components.stay.context.number == stay.number, !components.stay.context.isOver
                else { return [] }
                return LinkStatistics.list(
                    components.network.inspectLinks(),
                    of: components.stay.members.all
                )
            }
        }
    }
}

extension LinkStatistics {
    fileprivate static func list(_ status: EngineStatus, of members: [Member]) -> [LinkStatistics] {
        members.filter { !$0.isLocal }.map { member in
            let link: LinkStatus? = status.links.first { $0.process.nodeID == member.node }
            let helper: NodeID? = status.relays.first { $0.process.nodeID == member.node }?.helper
                .nodeID
            let path: LinkStatistics.Path =
                link == nil
                ? .disconnected : link?.address.map { .direct($0) } ?? .relayed(by: helper)
            let current: TransportStatistics? =
                link?.transport?.unanswered == nil ? link?.transport : nil
            return LinkStatistics(
                node: member.node,
                path: path,
                roundTrip: current?.recentRoundTrip,
                jitter: current?.recentJitter,
                loss: link?.transport?.loss ?? 1
            )
        }
    }
}
