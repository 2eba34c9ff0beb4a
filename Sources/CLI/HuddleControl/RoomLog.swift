package import Huddle
import MeshCrypto
import MeshEngine
import MeshWire

/// Writes a line for each arrival, departure, removal, wrong guess, election, merge and change of path.
package actor RoomLog {
    /// What to do when two machines use one identity.
    package static let cloneAdvice: String =
        "on the copy, run 'huddle down', delete the file that 'huddle keys path' shows, "
        + "and start it again; then restart the original if it has lost its room"

    static let evicted: String =
        "a member removed this node from the room; only a new invitation brings it back"

    private let node: Node
    private let write: @Sendable (String) -> Void
    private var members: [NodeID: Member] = [:]
    private var paths: [NodeID: SocketAddress] = [:]
    private var leader: NodeID?
    private var nextCloneWarning: Instant = .zero

    package init(node: Node, write: @escaping @Sendable (String) -> Void) {
        (self.node, self.write) = (node, write)
    }

    /// Logs from now until the node stops.
    package func start() async {
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        let changes: MailboxSequence<(NodeID, PeerChange)> = await node.connectionChanges()
        let audits: MailboxSequence<AuditEvent> = await node.auditEvents()
        Task { for await update in updates { await log(update) } }
        Task { for await event in audits { await log(event) } }
        Task { for await (peer, change) in changes { await log(change, of: peer) } }
    }

    /// `known` has the names of members that are offline.
    private func name(_ id: NodeID, _ known: KnownKeys? = nil) async -> String {
        var name: String =
            if let member = members[id] { member.name } else { await node.name(of: id) }
        if name.isEmpty, let known { name = known.name(of: id) }
        return name.isEmpty ? id.shortFingerprint : "\(name) (\(id.shortFingerprint))"
    }

    private func log(_ update: RoomUpdate) async {
        switch update {
        case .memberJoined, .memberAway, .memberReturned, .memberLeft, .nameChanged:
            await logMembers()
        case .view(let view):
            // A node that starts alone has had no election.
            guard let new = view.leader,
                let former = exchange(&leader, with: new)
                    ?? view.members.first(where: { $0 != new }),
                former != new
            else { return }
            write("\(await name(new)) leads view \(view.epoch) with \(view.members.count) present")
        case .merged(let summary):
            write(
                "merged a partition: \(summary.applied) applied, \(summary.conflicting) conflicting"
            )
        case .writesDiscarded(let count): write("a merge discarded \(count) write(s) of this side")
        case .inviteUsed(let slot, let guest):
            write("invitation \(slot) admitted \(await name(guest))")
        case .inviteBurned(let slot, let reason): write("\(reason) (number \(slot))")
        case .left:
            (members, leader) = ([:], nil)
            if await !node.isStopped { write("this node left the room") }
        default: break
        }
    }

    private func log(_ event: AuditEvent) async {
        switch event {
        case .wrongGuess(let slot, let source):
            write("wrong guess at invitation \(slot) from \(source)")
        case .removed(.zero, let author): write("\(await name(author)) removed all unlisted keys")
        case .removed(let member, let author):
            let known: KnownKeys = KnownKeys(in: node.configuration.places)
            write("\(await name(member, known)) was removed by \(await name(author, known))")
        case .evicted: write(Self.evicted)
        case .secretsNotLocked:
            write("cannot lock the keys in memory, so they may reach swap; raise 'ulimit -l'")
        }
    }

    /// Compares lists, because a member's name arrives after the member.
    private func logMembers() async {
        let named: [Member] = await node.members.filter { !$0.isLocal && !$0.name.isEmpty }
        let current: [NodeID: Member] = Dictionary(named.map { ($0.node, $0) }) {
            $0.isPresent ? $0 : $1
        }
        let former: [NodeID: Member] = exchange(&members, with: current)
        for (id, member) in former.merging(current, uniquingKeysWith: { $1 }).sorted(by: {
            $0.key < $1.key
        }) {
            let change: String
            switch (former[id]?.isPresent, current[id]?.isPresent) {
            case (nil, true?): change = "joined"
            case (false?, true?): change = "is back"
            case (true?, false?): change = "is unreachable"
            case (_?, nil): change = "left"
            default: continue
            }
            write("\(member.name) (\(id.shortFingerprint)) \(change)")
        }
    }

    private func log(_ change: PeerChange, of peer: NodeID) async {
        switch change {
        case .connected(let address): await logPath(address, to: peer)
        case .migrated(let path): await logPath(path.remote, to: peer)
        case .disconnected: paths[peer] = nil
        case .replacedLocalNode where nextCloneWarning <= node.instant:
            nextCloneWarning = node.instant + .seconds(60)
            write("another machine uses this node's identity; \(Self.cloneAdvice)")
        default: break
        }
    }

    private func logPath(_ address: SocketAddress, to peer: NodeID) async {
        let former: SocketAddress? = paths.updateValue(address, forKey: peer)
        guard former != address else { return }
        var text: String = "\(address)"
        if let relay = address.relayed?.relay {
            let helper: NodeID? = await node.members.first { $0.node.words.0 == relay }?.node
            text = if let helper { "via \(await name(helper))" } else { "via another member" }
        }
        write("the path to \(await name(peer)) is \(former == nil ? "" : "now ")\(text)")
    }
}
