import MeshTransport
import MeshWire

/// The latest introduced certificates that lead back to a removed member.
///
/// A refusal names them, so that their subjects learn that they are not in the room. They stay out of
/// the roster, which a removed member could otherwise fill.
struct VoidCertificates: Sendable {
    /// Twice the longest chain that a node introduces.
    static let limit: Int = 32

    /// Each follows its parent.
    private var certificates: [Certificate] = []

    /// Remembers a certificate if it is new, authentic and void, and returns whether it was.
    mutating func insert(_ new: Certificate, voidedBy roster: Roster) -> Bool {
        guard new.kind != .departure, !roster.contains(new),
            !certificates.contains(where: { $0.id == new.id })
        else { return false }
        let extended: Roster = roster.adding(certificates + [new])
        guard extended.contains(new), !extended.members.contains(new.subject) else { return false }
        certificates = certificates.suffix(Self.limit - 1) + [new]
        return true
    }

    /// Returns what a refusal tells each key that is out of the room, these subjects included.
    func revocations(with roster: Roster) -> [NodeID: Revocation] {
        certificates.isEmpty ? roster.revocations : roster.adding(certificates).revocations
    }
}
