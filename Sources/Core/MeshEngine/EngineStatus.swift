package import MeshMessaging
package import MeshConsensus
import MeshCrypto
package import MeshTransport
package import MeshWire

/// A node's state in figures, for people and scripts; holds no secret.
package struct EngineStatus: Sendable {
    package var process: ProcessID
    package var phase: RoomPhase
    /// The room's name; empty if nobody told it.
    package var roomName: String
    package var view: ViewSummary?
    package var role: Role?
    package var applied: Position?
    package var head: Position?
    package var links: [LinkStatus]
    package var relays: [RelayStatus]
    package var versionMismatches: [VersionMismatch]
    /// When a peer last accepted another process with this identity.
    package var replacedAt: Instant?
    package var openInvites: Int
    package var endpoint: EndpointStatistics
    package var messages: MessagingStatistics
    package var discovery: DiscoveryStatistics
    package var consensus: ConsensusStatistics?
}

/// One pair in figures.
package struct LinkStatus: Sendable {
    package var process: ProcessID
    /// `nil` while the connection is relayed.
    package var address: SocketAddress?
    /// Whether the node's beacons arrive.
    package var isDiscovered: Bool
    package var transport: TransportStatistics?
    /// When something was last heard.
    package var lastHeard: Instant?
    /// The name of the negotiated cipher.
    package var cipher: String?
}

/// A member that is not reached directly, and who carries what is sent to it.
package struct RelayStatus: Sendable {
    package var process: ProcessID
    package var helper: ProcessID
}

extension Engine {
    /// The state in figures.
    package var status: EngineStatus {
        EngineStatus(
            process: process,
            phase: membership.phase,
            roomName: membership.record?.name ?? "",
            view: summary,
            role: inspectConsensus { $0.role },
            applied: inspectConsensus { $0.applied },
            head: inspectConsensus { $0.head },
            links: links.map {
                LinkStatus(
                    process: $0.process,
                    address: endpoint.address(of: $0.process.nodeID).flatMap {
                        $0.relayed == nil ? $0 : nil
                    },
                    isDiscovered: $0.isDiscovered,
                    transport: endpoint.statistics(of: $0.process.nodeID),
                    lastHeard: endpoint.lastHeard(of: $0.process.nodeID),
                    cipher: endpoint.suite(of: $0.process.nodeID)?.name
                )
            },
            relays: relays,
            versionMismatches: mismatches.recent,
            replacedAt: replacedAt,
            openInvites: endpoint.inviteDetails.count,
            endpoint: endpoint.statistics,
            messages: messaging.statistics,
            discovery: discovery.statistics,
            consensus: inspectConsensus { $0.statistics }
        )
    }
}

extension Engine {
    /// The open invitations, oldest first.
    package var invites: [OpenInvite] { endpoint.inviteDetails }

    /// The invitations that are used up, but still admit a guest that has not arrived.
    package var reservedInvites: [OpenInvite] { endpoint.reservedInvites }

    /// The members that the transport relays, or else consensus does.
    private var relays: [RelayStatus] {
        let ofTransport: [RelayStatus] = links.compactMap { link in
            let relay: UInt64? = endpoint.address(of: link.process.nodeID)?.relayed?.relay
            return links.first { $0.process.nodeID.words.0 == relay }.map {
                RelayStatus(process: link.process, helper: $0.process)
            }
        }
        let ofConsensus: [RelayStatus]? = inspectConsensus { consensus in
            (consensus.view?.members ?? []).compactMap { member in
                consensus.relay(to: member.process).map {
                    RelayStatus(process: member.process, helper: $0)
                }
            }
        }
        return ofTransport + (ofConsensus ?? [])
    }

    package func isConnected(to node: NodeID) -> Bool { link(node) != nil }

    /// Whether a node is connected and acknowledges what it is sent.
    package func isInReach(_ node: NodeID) -> Bool {
        isConnected(to: node) && endpoint.statistics(of: node)?.unanswered == nil
    }

    /// Returns the connected node that a received datagram claims to come from.
    package func sender(of datagram: RawSpan) -> NodeID? { endpoint.sender(of: datagram) }

    /// Returns the frames of a data packet for a capture, and changes nothing.
    package func inspect(_ datagram: RawSpan, isOutgoing: Bool) -> [UInt8]? {
        endpoint.inspect(datagram, isOutgoing: isOutgoing)
    }

    /// Returns the connected node that is, or may be, at `address`.
    package func node(at address: SocketAddress) -> NodeID? { endpoint.node(at: address) }
}

extension Membership {
    /// The phase as the application sees it.
    var phase: RoomPhase {
        switch self {
        case .none: .none
        case .searching, .entering, .resuming: .connecting
        case .member, .leaving: .joined
        }
    }
}
