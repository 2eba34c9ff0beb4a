import MeshConsensus
import MeshCrypto
import MeshWire

/// Revokes a key's certificates up to a serial number.
struct Removal: Hashable, Sendable {
    struct Target: Hashable, Comparable, Sendable {
        let subject: NodeID
        let serial: UInt32

        static func < (left: Target, right: Target) -> Bool {
            (left.subject, left.serial) < (right.subject, right.serial)
        }
    }

    let target: Target
    /// Who is said to have removed it; for the log only.
    var author: NodeID
    /// The certificates that stay valid although the subject issued them, or although they are
    /// roots of an open roster.
    ///
    /// Any other may have been made after the removal.
    var kept: [Digest]
}

/// A whole ``Roster`` or a part of its certificates, as it is sent and stored.
///
/// ```
/// first secret 68 · current secret 68 · founder 32 · count v · certificates, parents first
/// count v · removals: subject 32 · serial u32 · author 32 · count v · kept 32 each
/// ```
struct RosterUpdate: Sendable {
    /// The most removals.
    static let limit: Int = 1024
    /// The most certificates.
    ///
    /// Members stop admitting earlier, so that copies which fill up apart can still be merged, and
    /// members can still leave.
    static let certificateLimit: Int = RetentionLimits.standard.certificates + 256
    /// The most kept certificates in all removals together.
    static let keptLimit: Int = 8192

    var firstSecret: RoomSecret
    var secret: RoomSecret
    var founder: NodeID
    var certificates: [Certificate]
    /// All removals, sorted by target.
    var removals: [Removal]

    var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter(
            capacity: 256 + Certificate.byteCount * certificates.count
        )
        writer.write(Grant.encode(firstSecret) + Grant.encode(secret))
        writer.write(founder)
        writer.writeCount(certificates.count)
        for certificate in certificates { writer.write(certificate.encoded) }
        writer.write(Self.encode(removals))
        return writer.bytes
    }

    static func encode(_ removals: [Removal]) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeCount(removals.count)
        for removal in removals {
            writer.write(removal.target.subject)
            writer.write(removal.target.serial)
            writer.write(removal.author)
            writer.writeCount(removal.kept.count)
            for id in removal.kept { writer.write(id) }
        }
        return writer.bytes
    }
}

extension RosterUpdate {
    init(decoding bytes: RawSpan) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes)
        firstSecret = try Grant.decode(try reader.readSpan(Grant.byteCount))
        secret = try Grant.decode(try reader.readSpan(Grant.byteCount))
        guard secret.room == firstSecret.room else { throw .invalid(at: Grant.byteCount) }
        founder = try reader.read()
        (certificates, removals) = ([], [])
        for _ in 0..<(try reader.readCount(limit: Self.certificateLimit)) {
            certificates.append(try Certificate(reading: &reader))
        }
        removals = try Self.readRemovals(&reader)
        try reader.finish()
    }

    @_lifetime(reader: copy reader)
    static func readRemovals(_ reader: inout ByteReader) throws(WireError) -> [Removal] {
        var removals: [Removal] = []
        var budget: Int = Self.keptLimit
        for _ in 0..<(try reader.readCount(limit: Self.limit)) {
            var removal: Removal = Removal(
                target: Removal.Target(subject: try reader.read(), serial: try reader.read()),
                author: try reader.read(),
                kept: []
            )
            for _ in 0..<(try reader.readCount(limit: budget)) {
                removal.kept.append(try reader.read())
            }
            budget -= removal.kept.count
            removals.append(removal)
        }
        return removals
    }
}
