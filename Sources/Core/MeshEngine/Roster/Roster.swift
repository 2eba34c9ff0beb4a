import MeshConsensus
package import MeshCrypto
import MeshTransport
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

    /// A removal revokes a whole block of serials, and only an inviter that knows of it starts the next.
    private static let serialBlock: UInt32 = 0xffff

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
    package var encoded: [UInt8] { whole.encoded }

    /// The update that has all certificates.
    var whole: RosterUpdate { update(with: certificates) }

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
        Set(certificates.filter { $0.kind == .member && valid.contains($0.id) }.map(\.subject))
            .sorted()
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
    /// A renewal outlasts a departure that this copy has not heard of. A random `salt` keeps an
    /// issuer that was restored from a backup from repeating a certificate that has ended since.
    @discardableResult
    mutating func admit(
        _ subject: NodeID,
        as kind: Certificate.Kind,
        by issuer: Identity,
        renews: Bool = false,
        salt: UInt8 = 0,
        within limits: RetentionLimits = .standard
    ) -> Certificate? {
        guard renews || !members.contains(subject), certificates.count < limits.certificates else {
            return nil
        }
        let new: Certificate = sign(
            Certificate(
                subject: subject,
                parent: admissions(of: issuer.nodeID).first?.id ?? .zero,
                kind: kind,
                serial: (serials[subject] ?? 0) &+ 1,
                ordinal: nextOrdinal &+ UInt32(salt)
            ),
            as: issuer
        )
        return valid.contains(new.id) ? new : nil
    }

    /// Records that a member leaves for good, and returns a departure for each of its admissions.
    ///
    /// Returns none for a temporary key and in an open room, where the list admits nobody for long.
    mutating func resign(_ member: Identity) -> [Certificate] {
        let key: NodeID = member.nodeID
        guard !isOpen, permanentMembers.contains(key) else { return [] }
        return admissions(of: key).map { admission in
            sign(
                Certificate(
                    subject: key,
                    parent: admission.id,
                    kind: .departure,
                    serial: admission.serial,
                    ordinal: nextOrdinal
                ),
                as: member
            )
        }
    }

    private var nextOrdinal: UInt32 { (certificates.map(\.ordinal).max() ?? 0) &+ 1 }

    /// The valid certificates of a key.
    private func admissions(of key: NodeID) -> [Certificate] {
        certificates.filter { $0.subject == key && valid.contains($0.id) }
    }

    /// Signs a certificate and adds it.
    private mutating func sign(_ unsigned: Certificate, as issuer: Identity) -> Certificate {
        var certificate: Certificate = unsigned
        certificate.sign(as: issuer, room: secret.room)
        merge(update(with: [certificate]))
        return certificate
    }

    /// A member's newest admission, after those of its inviters back to the root.
    func chain(of key: NodeID) -> [Certificate] {
        guard let newest = admissions(of: key).max(by: { $0.isOlder(than: $1) }) else { return [] }
        return sequence(first: newest) { child in certificates.first { $0.id == child.parent } }
            .reversed()
    }

    /// Adds a certificate from a node that is not connected, and returns whether it was new and valid.
    ///
    /// Its issuer must be a member now, so a key that has left cannot let anybody in this way.
    mutating func accept(introduction new: Certificate) -> Bool {
        guard !contains(new),
            let issuer = certificates.first(where: { $0.id == new.parent })?.subject,
            members.contains(issuer)
        else { return false }
        let next: Roster = adding([new])
        guard next.valid.contains(new.id) else { return false }
        self = next
        return true
    }

    func contains(_ certificate: Certificate) -> Bool {
        certificates.contains { $0.id == certificate.id }
    }

    /// Returns a copy with those of the certificates that are authentic.
    func adding(_ new: [Certificate]) -> Roster {
        var next: Roster = self
        next.merge(update(with: new))
        return next
    }

    /// What a refusal tells each key that was removed or has left.
    var revocations: [NodeID: Revocation] {
        let admissions: [NodeID: [Certificate]] = Dictionary(
            grouping: certificates.filter { $0.kind != .departure },
            by: \.subject
        )
        return Dictionary(
            uniqueKeysWithValues: revoked.union(departed).sorted().map { key in
                let known: [Certificate] = admissions[key, default: []].sorted {
                    $1.isOlder(than: $0)
                }
                return (
                    key,
                    Revocation(
                        serial: removedSerial(of: key),
                        fingerprints: known.map(\.fingerprint)
                    )
                )
            }
        )
    }

    /// Returns the removal of a key and its programs; those that it invited so far stay.
    ///
    /// It also revokes the key's admissions that this copy has not heard of.
    func removal(of subject: NodeID, by author: NodeID) -> RosterUpdate {
        let own: [Certificate] = certificates.filter {
            $0.subject == subject || $0.kind == .program && owners[$0.subject] == subject
        }
        let issuers: Set<Digest> = Set(own.map(\.id) + (founder == .zero ? [.zero] : []))
        let serial: UInt32? = own.filter { $0.subject == subject }.map(\.serial).max()
        var update: RosterUpdate = update(with: [])
        update.removals = [
            Removal(
                target: Removal.Target(subject: subject, serial: (serial ?? 1) | Self.serialBlock),
                author: author,
                kept: certificates.filter { issuers.contains($0.parent) }.map(\.id).sorted()
            )
        ]
        return update
    }

    /// Replaces the secret unless it is newer than every removal.
    mutating func rotateIfDue(using source: inout some SecretSource) {
        guard isRotationDue else { return }
        secret = RoomSecret(room: secret.room, counter: dueCounter, secret: source.secret())
        evaluate()
    }

    var isRotationDue: Bool { secret.counter < dueCounter }

    private var dueCounter: UInt32 { firstSecret.counter &+ UInt32(removals.count) }

    package mutating func merge(_ other: Roster) { merge(other.whole) }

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
                new.kind != .departure || new.subject == issuer && new.parent != .zero,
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
            all.sorted { $0.isOlder(than: $1) }.dropLast(limit)
        }
        let unused: [Certificate] = temporary.filter {
            !used.contains($0.subject) && !parents.contains($0.id)
        }
        var dropped: Set<Digest> = Set(oldest(unused, beyond: limits.temporaryKeys).map(\.id))
        let ended: [Digest] = oldest(departures, beyond: limits.departures).map(\.parent)
        dropped.formUnion(ended.filter { !parents.contains($0) })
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
        let ended: Set<Digest> = Set(certificates.filter { $0.kind == .departure }.map(\.parent))
        var left: Set<NodeID> = []
        for certificate in certificates where certificate.kind != .departure {
            guard let issuer = authentic[certificate.parent],
                issuer.revokers.allSatisfy({ $0.kept.contains(certificate.id) })
            else { continue }
            // A founder chooses the serial of its own root, so no serial outlasts its removal.
            let serial: UInt32 = certificate.parent == .zero ? 0 : certificate.serial
            var revokers: [Removal] = removals.filter {
                $0.target.subject == certificate.subject && $0.target.serial >= serial
            }
            if certificate.kind == .program {
                revokers += issuer.revokers
                owners[certificate.subject] = issuer.subject
            }
            authentic[certificate.id] = (certificate.subject, revokers)
            guard revokers.isEmpty else { continue }
            guard !ended.contains(certificate.id) else {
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
