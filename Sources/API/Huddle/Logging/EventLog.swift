import MeshCrypto
import MeshEngine
import MeshTransport
import MeshWire

/// Turns a node's events into ``LogEvent``s, and passes them to a handler off the node's thread.
final class EventLog {
    private let port: any EnginePort
    private let offlineName: (NodeID) -> String
    private let mailbox: Mailbox<LogEvent> = Mailbox(.newest(4096))
    private var members: [NodeID: Member] = [:]
    private var paths: [NodeID: SocketAddress] = [:]
    private var leader: NodeID?
    private var nextDuplicateWarning: Instant = .zero

    init(
        port: any EnginePort,
        offlineName: @escaping (NodeID) -> String,
        handler: @escaping @Sendable (LogEvent) -> Void
    ) {
        self.port = port
        self.offlineName = offlineName
        Task { [events = mailbox.makeSequence()] in
            for await event in events { handler(event) }
        }
    }

    deinit { finish() }

    func finish() { mailbox.finish() }

    func record(_ update: RoomUpdate, among list: MemberList) {
        switch update {
        case .memberJoined, .memberAway, .memberReturned, .memberLeft, .nameChanged:
            recordMembers(among: list)
        case .view(let view):
            // A node that starts alone has had no election.
            guard let new = view.leader,
                let former = exchange(&leader, with: new)
                    ?? view.members.first(where: { $0 != new }),
                former != new
            else { return }
            let count: Int = view.members.count
            write(
                .election,
                "\(name(new, list)) leads view \(view.epoch) with \(count) present",
                new
            )
        case .merged(let summary):
            write(
                .merge,
                "merged a partition: of the losing side's commands, \(summary.applied) applied, \(summary.conflicting) conflicting"
            )
        case .writesDiscarded(let count):
            warn(.merge, "a merge discarded \(count) command(s) of this side")
        case .inviteUsed(let slot, let guest):
            write(.invitation, "invitation \(slot) admitted \(name(guest, list))", guest)
        case .inviteBurned(let slot, let reason): write(.invitation, "\(reason) (number \(slot))")
        case .left:
            (members, leader) = ([:], nil)
            if !port.isStopping {
                write(.membership, "this node left the room", port.process.nodeID)
            }
        default: break
        }
    }

    func record(_ event: AuditEvent, among list: MemberList) {
        switch event {
        case .wrongGuess(let slot, let source):
            warn(.invitation, "wrong guess at invitation \(slot) from \(source)")
        case .removed(.zero, let author):
            write(.removal, "\(name(author, list)) removed all unlisted keys")
        case .removed(let member, let author):
            let names: [String] = [member, author].map {
                name($0, list, offline: offlineName)
            }
            write(.removal, "\(names[0]) was removed by \(names[1])", member)
        case .evicted: warn(.removal, LogEvent.evicted, port.process.nodeID)
        case .secretsNotLocked:
            warn(
                .system,
                "cannot lock the keys in memory, so they may reach swap; raise 'ulimit -l'"
            )
        }
    }

    func record(_ change: PeerChange, of peer: NodeID, among list: MemberList) {
        switch change {
        case .connected(let address): recordPath(address, to: peer, among: list)
        case .migrated(let path): recordPath(path.remote, to: peer, among: list)
        case .disconnected: paths[peer] = nil
        case .replacedLocalNode where nextDuplicateWarning <= port.now:
            nextDuplicateWarning = port.now + .seconds(60)
            warn(
                .duplicateIdentity,
                "another machine uses this node's identity",
                port.process.nodeID
            )
        default: break
        }
    }

    func record(_ mismatch: VersionMismatch) {
        let cause: ProtocolMismatch = ProtocolMismatch(theirs: Int(mismatch.version))
        warn(.versionMismatch, "\(mismatch.address) \(cause.description); \(cause.remedy)")
    }

    /// Compares lists, because a member's name arrives after the member.
    private func recordMembers(among list: MemberList) {
        let named: [Member] = list.all.filter { !$0.isLocal && !$0.name.isEmpty }
        let current: [NodeID: Member] = Dictionary(named.map { ($0.node, $0) }) {
            $0.isPresent ? $0 : $1
        }
        let former: [NodeID: Member] = exchange(&members, with: current)
        for id in Set(former.keys).union(current.keys).sorted() {
            let change: String
            switch (former[id]?.isPresent, current[id]?.isPresent) {
            case (nil, true?): change = "joined"
            case (false?, true?): change = "is back"
            case (true?, false?): change = "is unreachable"
            case (_?, nil): change = "left"
            default: continue
            }
            let name: String = (current[id] ?? former[id])?.name ?? ""
            write(.membership, "\(name) (\(id.shortFingerprint)) \(change)", id)
        }
    }

    private func recordPath(_ address: SocketAddress, to peer: NodeID, among list: MemberList) {
        let former: SocketAddress? = paths.updateValue(address, forKey: peer)
        guard former != address else { return }
        var text: String = "\(address)"
        if let relay = address.relayed?.relay {
            let helper: NodeID? = list.all.first { $0.node.words.0 == relay }?.node
            text = if let helper { "via \(name(helper, list))" } else { "via another member" }
        }
        write(
            .path,
            "the path to \(name(peer, list)) is \(former == nil ? "" : "now ")\(text)",
            peer
        )
    }

    private func name(
        _ id: NodeID,
        _ list: MemberList,
        offline: (NodeID) -> String = { _ in "" }
    ) -> String {
        var name: String = if let member = members[id] { member.name } else { list.name(of: id) }
        if name.isEmpty { name = offline(id) }
        return name.isEmpty ? id.shortFingerprint : "\(name) (\(id.shortFingerprint))"
    }

    private func write(_ kind: LogEvent.Kind, _ text: String, _ member: NodeID? = nil) {
        mailbox.send(LogEvent(kind: kind, isWarning: false, member: member, description: text))
    }

    private func warn(_ kind: LogEvent.Kind, _ text: String, _ member: NodeID? = nil) {
        mailbox.send(LogEvent(kind: kind, isWarning: true, member: member, description: text))
    }
}

extension LogEvent {
    package static let evicted: String =
        "a member removed this node from the room; only a new invitation brings it back"
}
