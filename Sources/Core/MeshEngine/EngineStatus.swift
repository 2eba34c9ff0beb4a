package import MeshMessaging
package import MeshConsensus
import MeshCrypto
package import MeshSession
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

/// The nodes that a side lacks in order to be the primary one.
package struct MissingQuorum: Sendable {
    /// Any ``count`` of the missing voters are enough; these are the ones that the node can name.
    package let nodes: [NodeID]
    package let count: Int
    package let areServers: Bool
    /// Whether the voters have no disks, so that a restart loses their votes and their state.
    package let areDiskless: Bool
    /// Whether ``nodes`` are present, but have lost final writes, so that only an adoption helps.
    package var haveLostWrites: Bool = false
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
            phase: lifecycle.reportedPhase,
            roomName: runtime?.name ?? "",
            view: runtime?.summary,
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
            replacedAt: exitCause.replacedAt,
            openInvites: endpoint.inviteDetails.count,
            endpoint: endpoint.statistics,
            messages: messaging.statistics,
            discovery: discovery.statistics,
            consensus: inspectConsensus { $0.statistics }
        )
    }
}

extension Engine {
    /// Lets `body` look at the consensus of the room this node is in; `nil` outside every room.
    package func inspectConsensus<Seen>(_ body: (borrowing Consensus<RoomState>) -> Seen) -> Seen? {
        runtime.map { body($0.consensus) }
    }

    /// The room's policy, as far as this node knows it.
    package var policy: PartitionPolicy? { runtime?.standing.policy }

    /// Whether writes and reads require the primary side unless their callers say otherwise.
    package var writesAreFinal: Bool { runtime?.standing.writesAreFinal ?? true }

    /// What the room's fences have as their ``Fence/room``.
    package var fenceRoom: UInt64? { runtime?.fenceRoom }

    /// Whether the machine is about to sleep, and the others could not yet go on without it.
    package var owesPrimaryRole: Bool { runtime?.consensus.owesPrimaryRole == true }

    /// Whether the room's state is still the stored one, whose processes may all have ended.
    package var isRecovering: Bool { runtime?.consensus.isRecovering == true }

    /// `nil` unless a large state is on its way, without which this node cannot be with the others.
    package var transferProgress: CatchUpProgress? { runtime?.consensus.progress }

    /// Whether this side has lost the room's state in a restart, and other members keep it on disks.
    package var lacksStoredState: Bool { runtime?.lacksStoredState == true }

    /// Whether the stored state may lack something that this node has acknowledged.
    package var isStale: Bool { runtime?.consensus.isStale == true }

    /// How the last stay in a room has ended, or what is known so far about the end of this one.
    package var exitCause: ExitCause { lifecycle.exitCause }

    /// The nodes that offer themselves as servers in the view, or have a server's vote while absent.
    package var servers: Set<NodeID> {
        guard let runtime else { return [] }
        let present: [NodeID] = (view?.members ?? []).filter(\.isServer).map(\.process.nodeID)
        let voting: [UInt64] =
            runtime.consensus.required.last.flatMap { $0.hasServers ? $0.tags : nil } ?? []
        return Set(present + nodes(voting: voting))
    }

    /// Returns whether this side is primary, and its successor may need a durable node's vote.
    package func countsVote(of node: NodeID) -> Bool {
        guard let runtime, view?.primary == true else { return false }
        return runtime.consensus.required.contains { $0.tags.contains(where: node.owns) }
    }

    /// `nil` if this side is primary, or hears enough voters to become that.
    package var missingQuorum: MissingQuorum? {
        guard let runtime, let gap = runtime.consensus.quorumGap else { return nil }
        let forgetful: [NodeID] = runtime.membersWithLostWrites
        if !forgetful.isEmpty, runtime.membersMissingForRevival(in: roster)?.isEmpty == true {
            return MissingQuorum(
                nodes: forgetful,
                count: 0,
                areServers: false,
                areDiskless: true,
                haveLostWrites: true
            )
        }
        let voters: [NodeID] = nodes(voting: gap.voters)
        // When too many votes have ended with their processes, only the return of all members helps.
        let absent: [NodeID] =
            voters.count < gap.count ? runtime.membersMissingForRevival(in: roster) ?? [] : []
        return MissingQuorum(
            nodes: absent.isEmpty ? voters : absent,
            count: absent.isEmpty ? gap.count : absent.count,
            areServers: gap.areServers,
            areDiskless: runtime.isDiskless && !runtime.lacksStoredState
        )
    }

    /// Returns the nodes behind these votes, as far as they are known.
    private func nodes(voting voters: [UInt64]) -> [NodeID] {
        let listed: [ProcessID] = room?.members.map(\.process) ?? []
        let known: [NodeID] =
            roster.map { $0.members.union($0.revoked).union($0.departed).sorted() } ?? []
        return voters.compactMap { voter in
            listed.first { $0.voter == voter }?.nodeID ?? known.first { $0.owns(voter) }
        }
    }

    /// Whether the room follows the majority, and a node may be in another part of it that has that.
    package func mayBeWithMajority(_ node: NodeID) -> Bool {
        runtime?.mayBeWithMajority(node) == true
    }

    /// The connected programs that this node has admitted.
    package var connectedPrograms: [NodeID] {
        links.nodes.filter { roster?.owners[$0] == process.nodeID }
    }

    /// The open invitations, oldest first.
    package var invites: [OpenInvite] { endpoint.inviteDetails }

    /// The invitations to store; `nil` outside a room, so that stopping the node does not end them.
    package var lastingInvites: LastingInvites? { keeper?.lastingInvites(of: endpoint) }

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

    package func isConnected(to node: NodeID) -> Bool { links[node] != nil }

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
