import MeshWire

/// Whom to dial and when: what beacons, members and memory said of other nodes' addresses.
///
/// Everything here is a hint; the handshake decides. Bounded in entries and in dials a second.
struct Contacts: Sendable {
    /// One address somebody may answer at.
    struct Contact: Sendable {
        var address: SocketAddress
        /// Who was said to be there, if known.
        var nodeID: NodeID?
        /// When the next dial may start.
        var due: Instant
        /// How many dials failed in a row.
        var failures = 0
        /// How many more dials are worth making; a hint's are few, a member's without number.
        var dialsLeft: Int
        /// Whether only beacons name the address, so that the amplification limit applies.
        var isLimited: Bool
    }

    /// The contacts, newest hint last.
    private(set) var entries: [Contact] = []

    /// Addresses remembered at once; the oldest hint gives way.
    static let limit = 640
    /// Dials started in one look.
    static let burst = 16
    /// The time between dials after a burst, so that the handshakes of a large room do not starve it.
    private static let spacing: Duration = .milliseconds(150)
    /// When the dials so far are paid for.
    private var paidAt: Instant = .zero

    private var nextDial: Instant { paidAt - Self.spacing * (Self.burst - 1) }

    /// Notes that `nodeID` may answer at `address`; `isMember` if it was in our room.
    mutating func note(
        _ address: SocketAddress,
        nodeID: NodeID?,
        isMember: Bool,
        isLimited: Bool = false,
        delay: Duration = .zero,
        now: Instant
    ) {
        let worth = isMember ? Int.max : 2
        if let index = entries.firstIndex(where: { $0.address == address }) {
            entries[index].nodeID = nodeID ?? entries[index].nodeID
            entries[index].dialsLeft = max(entries[index].dialsLeft, worth)
            entries[index].isLimited = entries[index].isLimited && isLimited
            // A fresh sign of life ends the back-off, but not the spacing of a second.
            entries[index].due = min(entries[index].due, now + .seconds(1))
            return
        }
        if entries.count >= Self.limit {
            let victim = entries.firstIndex { $0.dialsLeft != .max } ?? 0
            entries.remove(at: victim)
        }
        entries.append(
            Contact(
                address: address,
                nodeID: nodeID,
                due: now + delay,
                dialsLeft: worth,
                isLimited: isLimited
            )
        )
    }

    /// Notes the entries of a member's directory.
    ///
    /// A node's addresses start 250 ms apart (RFC 8305), and the path through that member after a
    /// second, or later if many dials are ahead of it.
    mutating func note(
        _ listed: [DirectoryMessage.Entry],
        from member: NodeID,
        at source: SocketAddress,
        now: Instant
    ) {
        for (index, entry) in listed.enumerated() {
            let rank: Int = listed[..<index].count { $0.nodeID == entry.nodeID }
            if let address = entry.address.interpreted(from: source) {
                note(
                    address,
                    nodeID: entry.nodeID,
                    isMember: false,
                    delay: .milliseconds(250) * rank,
                    now: now
                )
            }
            guard rank == 0, source.relayed == nil else { continue }
            let relayed: SocketAddress = SocketAddress(
                relay: member.words.0,
                peer: entry.nodeID.words.0
            )
            note(
                relayed,
                nodeID: entry.nodeID,
                isMember: false,
                delay: .seconds(1) + Self.spacing * (listed.count / 4 * 4),
                now: now
            )
        }
    }

    /// Ends every back-off.
    mutating func hurry(now: Instant) {
        for index in entries.indices { (entries[index].due, entries[index].failures) = (now, 0) }
    }

    /// The contacts to dial now; each becomes due again later, with a growing distance.
    mutating func takeDue(
        now: Instant,
        isNeeded: (Contact) -> Bool,
        generator: inout SeededGenerator
    ) -> [Contact] {
        var due: [Contact] = []
        for index in entries.indices where entries[index].due <= now && nextDial <= now {
            guard isNeeded(entries[index]) else {
                entries[index].due = now + .seconds(1)
                entries[index].failures = 0
                continue
            }
            due.append(entries[index])
            paidAt = max(paidAt, now) + Self.spacing
            entries[index].failures += 1
            if entries[index].dialsLeft != .max { entries[index].dialsLeft -= 1 }
            // A stored address may be long out of date, but a stateful firewall forgets it after 30 s.
            let longest: Int = entries[index].nodeID == nil ? 25 : 10
            let wait = Duration.seconds(min(1 << min(entries[index].failures, 5), longest))
            let jitter = generator.duration(in: .zero ... .milliseconds(250))
            entries[index].due = now + wait + jitter
        }
        entries.removeAll { $0.dialsLeft <= 0 }
        return due
    }

    /// An address answered, so it is worth dialing again at once should the pair be lost.
    mutating func answered(_ address: SocketAddress, nodeID: NodeID, now: Instant) {
        // A node has one address at a time here: what was said of it before is history.
        entries.removeAll { $0.nodeID == nodeID && $0.address != address }
        note(address, nodeID: nodeID, isMember: true, now: now)
        for index in entries.indices where entries[index].address == address {
            entries[index].nodeID = nodeID
            entries[index].failures = 0
            entries[index].due = now + .seconds(1)
        }
    }

    /// Forgets where `nodeID` was.
    mutating func forget(_ nodeID: NodeID) {
        entries.removeAll { $0.nodeID == nodeID }
    }

    /// Forgets everything.
    mutating func removeAll() {
        entries = []
    }

    /// When the next contact is due.
    var deadline: Instant? {
        entries.lazy.map(\.due).min().map { max($0, nextDial) }
    }
}
