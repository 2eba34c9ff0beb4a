import MeshCrypto
import MeshWire

/// A member's signed statement that it admitted a key.
///
/// ```
/// subject 32 · parent 32 · kind u8 · serial u32 · ordinal u32 · signature 64
/// ```
struct Certificate: Sendable {
    enum Kind: UInt8, Sendable {
        case member
        /// A temporary key, or any key that came in by a temporary invitation.
        case guest
        /// A temporary key that is a member only as long as its issuer is.
        case program
        /// Issued by the subject, which has left for good; it ends the admission that is its parent.
        case departure
    }

    static let byteCount: Int = 137

    let subject: NodeID
    /// The ``id`` of the issuer's certificate; zero for a root, which its subject signs.
    let parent: Digest
    let kind: Kind
    /// Above that of every admission and removal of the subject that the issuer knew of.
    let serial: UInt32
    /// Orders certificates by age, so that old temporary keys can be forgotten.
    let ordinal: UInt32
    let id: Digest
    private var signature: Signature = .zero

    init(subject: NodeID, parent: Digest, kind: Kind, serial: UInt32, ordinal: UInt32) {
        (self.subject, self.parent, self.kind) = (subject, parent, kind)
        (self.serial, self.ordinal) = (serial, ordinal)
        var writer: ByteWriter = ByteWriter(capacity: 73)
        writer.write(subject)
        writer.write(parent)
        writer.write(kind.rawValue)
        writer.write(serial)
        writer.write(ordinal)
        fields = writer.bytes
        id = Hash.digest(.roster, fields)
    }

    private let fields: [UInt8]

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        let (subject, parent): (NodeID, Digest) = (try reader.read(), try reader.read())
        guard let kind = Kind(rawValue: try reader.read()) else {
            throw .invalid(at: reader.offset - 1)
        }
        self.init(
            subject: subject,
            parent: parent,
            kind: kind,
            serial: try reader.read(),
            ordinal: try reader.read()
        )
        signature = Signature(try reader.readBytes(Signature.byteCount)) ?? .zero
    }

    var encoded: [UInt8] { fields + signature.bytes }

    /// A short form of the ``id``, by which a refusal names the certificate.
    var fingerprint: UInt32 { UInt32(truncatingIfNeeded: id.words.0) }

    /// Orders certificates by age, the same way on every node.
    func isOlder(than other: Certificate) -> Bool { (ordinal, id) < (other.ordinal, other.id) }

    mutating func sign(as issuer: Identity, room: RoomID) {
        signature = issuer.sign(.roster, room: room, fields)
    }

    func isSigned(by issuer: NodeID, room: RoomID) -> Bool {
        signature.isValid(.roster, room: room, fields, by: issuer)
    }
}
