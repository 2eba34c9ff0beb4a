import MeshConsensus
package import MeshCrypto
package import MeshWire

/// The keys that belong to a room, and the room's secrets.
///
/// It is outside the log, because a connection must be judged before there is a view. Copies merge in
/// any order with the same result, so a removal holds on whichever side of a partition it was made.
package struct Roster: Sendable {
    /// Seals beacons, and lets a member that missed a rotation begin a handshake.
    package let firstSecret: RoomSecret
    package private(set) var secret: RoomSecret
    /// The keys that may connect.
    package private(set) var members: Set<NodeID> = []
    /// The keys that were members, or were admitted by one that had been removed.
    package private(set) var revoked: Set<NodeID> = []
    /// The keys that have left for good, and were not removed.
    package private(set) var departed: Set<NodeID> = []
    /// The issuer of each program's certificate.
    package private(set) var owners: [NodeID: NodeID] = [:]
    /// Equal for rosters with equal contents.
    private(set) var digest: Digest = .zero
    /// Equal for rosters with equal removals; zero without any.
    private(set) var removalDigest: Digest = .zero
    private(set) var removals: [Removal] = []

    /// The subject of the only valid root; zero if any holder of the secret may make one.
    private let founder: NodeID
    /// Each follows its parent.
    private var certificates: [Certificate] = []
    private var valid: Set<Digest> = []

    /// An empty roster; without a founder it is open to any key until the first removal.
    init(secret: RoomSecret, founder: NodeID?) {
        (firstSecret, self.secret, self.founder) = (secret, secret, founder ?? .zero)
        evaluate()
    }

    init(_ update: RosterUpdate) {
        (firstSecret, secret, founder) = (update.firstSecret, update.firstSecret, update.founder)
        merge(update)
    }

    package init(decoding bytes: [UInt8]) throws(WireError) {
        self.init(try RosterUpdate(decoding: bytes.raw))
    }

    /// Contains the secrets.
    package var encoded: [UInt8] { update(with: certificates).encoded }

    /// The removals alone, which a node keeps while it is out of the room; empty if there are none.
    package var encodedRemovals: [UInt8] { removals.isEmpty ? [] : RosterUpdate.encode(removals) }

    /// Adds the removals of ``encodedRemovals``.
    package mutating func merge(removals bytes: [UInt8]) throws(WireError) {
        guard !bytes.isEmpty else { return }
        var reader: ByteReader = ByteReader(bytes.raw)
        var former: RosterUpdate = update(with: [])
        former.removals = try RosterUpdate.readRemovals(&reader)
        try reader.finish()
        merge(former)
    }

    /// Whether the room secret alone admits a key, as in a room that version 1 stored.
    package var isOpen: Bool { founder == .zero && removals.isEmpty }

    /// The members whose keys outlast their processes, sorted.
    package var permanentMembers: [NodeID] {
        members.intersection(certificates.filter { $0.kind == .member }.map(\.subject)).sorted()
    }

    func update(with certificates: [Certificate]) -> RosterUpdate {
        RosterUpdate(
            firstSecret: firstSecret,
            secret: secret,
            founder: founder,
            certificates: certificates,
            removals: removals
        )
    }

    /// The number of each key's latest admission or removal.
    package var serials: [NodeID: UInt32] {
        let all: [(NodeID, UInt32)] =
            certificates.map { ($0.subject, $0.serial) }
            + removals.map { ($0.target.subject, $0.target.serial) }
        return Dictionary(all, uniquingKeysWith: max)
    }

    /// The highest serial that a removal of the key revokes; zero if it was never removed.
    package func removedSerial(of key: NodeID) -> UInt32 {
        removals.last { $0.target.subject == key }?.target.serial ?? 0
    }

    /// Certifies a key; returns `nil` if it cannot become a member, or is one and `renews` is `false`.
    ///
    /// A renewal outlasts a departure that this copy has not heard of.
    @discardableResult
    mutating func admit(
        _ subject: NodeID,
        as kind: Certificate.Kind,
        by issuer: Identity,
        renews: Bool = false,
        within limits: RetentionLimits = .standard
    ) -> Certificate? {
        guard renews || !members.contains(subject), certificates.count < limits.certificates else {
            return nil
        }
        let new: Certificate = certify(
            subject,
            as: kind,
            serial: (serials[subject] ?? 0) &+ 1,
            by: issuer
        )
        return valid.contains(new.id) ? new : nil
    }

    /// Records that a member leaves for good, and returns the proof for the others.
    ///
    /// Returns `nil` for a temporary key and in an open room, where the list admits nobody for long.
    mutating func resign(_ member: Identity) -> Certificate? {
        let key: NodeID = member.nodeID
        guard !isOpen, permanentMembers.contains(key) else { return nil }
        return certify(key, as: .departure, serial: serials[key] ?? 0, by: member)
    }

    private mutating func certify(
        _ subject: NodeID,
        as kind: Certificate.Kind,
        serial: UInt32,
        by issuer: Identity
    ) -> Certificate {
        let own: Certificate? = certificates.first {
            $0.subject == issuer.nodeID && valid.contains($0.id)
        }
        var certificate: Certificate = Certificate(
            subject: subject,
            parent: own?.id ?? .zero,
            kind: kind,
            serial: serial,
            ordinal: (certificates.map(\.ordinal).max() ?? 0) &+ 1
        )
        certificate.sign(as: issuer, room: secret.room)
        merge(update(with: [certificate]))
        return certificate
    }

    /// Returns the removal of a key and its programs; those that it invited so far stay.
    func removal(of subject: NodeID, by author: NodeID) -> RosterUpdate {
        let own: [Certificate] = certificates.filter {
            $0.subject == subject || $0.kind == .program && owners[$0.subject] == subject
        }
        let issuers: Set<Digest> = Set(own.map(\.id) + (founder == .zero ? [.zero] : []))
        let serial: UInt32? = own.filter { $0.subject == subject }.map(\.serial).max()
        var update: RosterUpdate = update(with: [])
        update.removals = [
            Removal(
                target: Removal.Target(subject: subject, serial: serial ?? 1),
                author: author,
                kept: certificates.filter { issuers.contains($0.parent) }.map(\.id).sorted()
            )
        ]
        return update
    }

    /// Replaces the secret unless it is newer than every removal.
    mutating func rotateIfDue(using source: inout some SecretSource) {
        guard secret.counter < dueCounter else { return }
        secret = RoomSecret(room: secret.room, counter: dueCounter, secret: source.secret())
        evaluate()
    }

    private var dueCounter: UInt32 { firstSecret.counter &+ UInt32(removals.count) }

    package mutating func merge(_ other: Roster) { merge(other.update(with: other.certificates)) }

    /// Adds what is authentic and fits the limits.
    mutating func merge(_ update: RosterUpdate) {
        guard update.secret.room == secret.room else { return }
        for removal in update.removals { add(removal) }
        var subjects: [Digest: NodeID] = [:]
        for known in certificates { subjects[known.id] = known.subject }
        for new in update.certificates where subjects[new.id] == nil {
            let root: NodeID? = founder == .zero || founder == new.subject ? new.subject : nil
            guard certificates.count < RosterUpdate.certificateLimit,
                let issuer = new.parent == .zero ? root : subjects[new.parent],
                new.kind != .departure || new.subject == issuer,
                new.isSigned(by: issuer, room: secret.room)
            else { continue }
            certificates.append(new)
            subjects[new.id] = new.subject
        }
        if update.secret.generation > secret.generation, update.secret.counter <= dueCounter {
            secret = update.secret
        }
        evaluate()
    }

    /// Forgets the oldest keys that have admitted nobody: temporary ones not in use, and those that left.
    mutating func prune(
        keeping used: @autoclosure () -> Set<NodeID>,
        within limits: RetentionLimits = .standard
    ) {
        let temporary: [Certificate] = certificates.filter { [.guest, .program].contains($0.kind) }
        let departures: [Certificate] = certificates.filter { $0.kind == .departure }
        guard temporary.count > limits.temporaryKeys || departures.count > limits.departures else {
            return
        }
        let used: Set<NodeID> = used()
        let parents: Set<Digest> = Set(certificates.filter { $0.kind != .departure }.map(\.parent))
        func oldest(_ all: [Certificate], beyond limit: Int) -> [Certificate] {
            all.sorted { ($0.ordinal, $0.id) < ($1.ordinal, $1.id) }.dropLast(limit)
        }
        let unused: [Certificate] = temporary.filter {
            !used.contains($0.subject) && !parents.contains($0.id)
        }
        var dropped: Set<Digest> = Set(oldest(unused, beyond: limits.temporaryKeys).map(\.id))
        for departure in oldest(departures, beyond: limits.departures) {
            let ended: [Digest] = certificates.filter(departure.ends).map(\.id)
            if !ended.contains(where: parents.contains) { dropped.formUnion(ended) }
        }
        certificates.removeAll { dropped.contains($0.id) || dropped.contains($0.parent) }
        evaluate()
    }

    private mutating func add(_ removal: Removal) {
        let index: Int = removals.firstIndex { $0.target >= removal.target } ?? removals.count
        if index < removals.count, removals[index].target == removal.target {
            removals[index].kept.removeAll { !removal.kept.contains($0) }
            removals[index].author = min(removals[index].author, removal.author)
        } else if removals.count < RosterUpdate.limit,
            removals.reduce(removal.kept.count, { $0 + $1.kept.count }) <= RosterUpdate.keptLimit
        {
            removals.insert(removal, at: index)
        }
    }

    /// Derives the members and the digests.
    private mutating func evaluate() {
        // For each authentic certificate, its subject and the removals that revoke it.
        var authentic: [Digest: (subject: NodeID, revokers: [Removal])] = [
            .zero: (.zero, founder == .zero ? removals : [])
        ]
        (members, owners, valid) = ([], [:], [])
        let departures: [Certificate] = certificates.filter { $0.kind == .departure }
        var left: Set<NodeID> = []
        for certificate in certificates where certificate.kind != .departure {
            guard let issuer = authentic[certificate.parent],
                issuer.revokers.allSatisfy({ $0.kept.contains(certificate.id) })
            else { continue }
            var revokers: [Removal] = removals.filter {
                $0.target.subject == certificate.subject && $0.target.serial >= certificate.serial
            }
            if certificate.kind == .program {
                revokers += issuer.revokers
                owners[certificate.subject] = issuer.subject
            }
            authentic[certificate.id] = (certificate.subject, revokers)
            guard revokers.isEmpty else { continue }
            guard !departures.contains(where: { $0.ends(certificate) }) else {
                left.insert(certificate.subject)
                continue
            }
            members.insert(certificate.subject)
            valid.insert(certificate.id)
        }
        revoked = Set(certificates.map(\.subject) + removals.map(\.target.subject))
            .subtracting(members).subtracting(left)
        departed = left.subtracting(members)
        removalDigest =
            removals.isEmpty ? .zero : Hash.digest(.roster, RosterUpdate.encode(removals))
        var writer: ByteWriter = ByteWriter(capacity: 40 + 32 * certificates.count)
        writer.write(secret.generation.tag)
        for id in [removalDigest] + certificates.map(\.id).sorted() { writer.write(id) }
        digest = Hash.digest(.roster, writer.bytes)
    }
}
