package import MeshWire

/// How many members must hold a command before its origin hears of success.
package enum WriteLevel: UInt8, Sendable, CaseIterable {
    /// The leader has ordered it; for presence and cursors.
    case sequenced = 0
    /// A strict majority of the view holds it.
    case majority = 1
    /// Every member of the view holds it, so every later component has it.
    case all = 2
    /// A majority has it on disk; refused with `.noStore` where there is no disk.
    case durable = 3
}

/// The process that signed a command: a node and one of its lives.
package struct Origin: Hashable, Comparable, Sendable {
    /// The node's identity, whose key signed.
    package var nodeID: NodeID
    /// The life of the node.
    package var incarnation: UInt64

    /// The origin `incarnation` of `nodeID`.
    package init(nodeID: NodeID, incarnation: UInt64) {
        self.nodeID = nodeID
        self.incarnation = incarnation
    }

    /// The origin that `process` signs as.
    package init(_ process: ProcessID) {
        self.init(nodeID: process.nodeID, incarnation: process.incarnation)
    }

    /// Orders by node, then by incarnation.
    package static func < (left: Origin, right: Origin) -> Bool {
        (left.nodeID, left.incarnation) < (right.nodeID, right.incarnation)
    }
}

/// A signed request to change the room's state (`30-consensus.md` §8).
///
/// The bytes, little-endian: version u8 · type u16 · level and require u8 (low four bits the level,
/// bit 7 `requiresPrimary`, bit 6 fences) · origin NodeID 32 · incarnation u64 · sequence u64 ·
/// acknowledgedUpTo u64 · session 16 (zero: the room) · length u32 · payload ·
/// with bit 6, count u8 and room, holder and token u64 of each fence · signature 64.
/// The origin signs label, room and ``signedBytes``. It may also sign a whole batch
/// instead; the version is then 2, and a ``BatchProof`` follows the signature.
package struct Command: Hashable, Sendable {
    /// The kind of command, a row of the table of `30-consensus.md` §12.
    package var type: UInt16
    /// When the origin counts it as done.
    package var level: WriteLevel
    /// Whether the command is final: only a primary view logs it, and only a primary view's commit answers it.
    ///
    /// On any other side it waits, and its origin's later commands pass it. If it was logged just before a
    /// split, that side applies it too, but no merge takes its effect over.
    package var requiresPrimary: Bool
    /// Who signed it.
    package var origin: Origin
    /// Unique and ascending for each origin.
    package var sequence: UInt64
    /// The origin has its answers up to here and never asks for them again.
    package var acknowledgedUpTo: UInt64
    /// The session it concerns; zero stands for the room.
    package var session: SessionID
    /// What the state machine reads; at most ``Limits/editBytes``.
    package var payload: [UInt8]
    /// The grants that must still hold when the state machine applies it.
    package var fences: [Fence] = []
    /// The Ed25519 signature, 64 bytes; consensus signs a command that is submitted without one.
    package var signature: [UInt8]
    /// Set if ``signature`` covers a batch.
    package internal(set) var proof: BatchProof?

    /// A command; `signature` is set by whoever signs ``signedBytes``.
    package init(
        type: UInt16,
        level: WriteLevel = .majority,
        requiresPrimary: Bool = false,
        origin: Origin,
        sequence: UInt64,
        acknowledgedUpTo: UInt64 = 0,
        session: SessionID = .zero,
        payload: [UInt8],
        signature: [UInt8] = Array(repeating: 0, count: 64)
    ) {
        self.type = type
        self.level = level
        self.requiresPrimary = requiresPrimary
        self.origin = origin
        self.sequence = sequence
        self.acknowledgedUpTo = acknowledgedUpTo
        self.session = session
        self.payload = payload
        self.signature = signature
    }

    /// The bytes of a record around its payload.
    package static let overheadBytes = 144
    /// The bytes of a signature.
    package static let signatureBytes = 64

    /// The size of the record.
    var byteCount: Int {
        let fenceBytes: Int = fences.isEmpty ? 0 : 1 + 24 * fences.count
        return Self.overheadBytes + payload.count + fenceBytes + (proof?.byteCount ?? 0)
    }

    /// The bytes that the signature covers, behind label and room: every field before it.
    package var signedBytes: [UInt8] {
        var writer = ByteWriter(capacity: Self.overheadBytes + payload.count)
        writeFields(version: 1, into: &writer)
        return writer.bytes
    }

    /// The whole record.
    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: Self.overheadBytes + payload.count)
        encode(into: &writer)
        return writer.bytes
    }

    /// Appends the whole record.
    package func encode(into writer: inout ByteWriter) {
        precondition(signature.count == Self.signatureBytes, "a signature has 64 bytes")
        writeFields(version: proof == nil ? 1 : 2, into: &writer)
        writer.write(signature)
        proof?.encode(into: &writer)
    }

    /// Reads a record; throws unless every field is in its range.
    package init(reading reader: inout ByteReader) throws(WireError) {
        let start = reader.offset
        let version: UInt8 = try reader.read()
        guard version == 1 || version == 2 else { throw .unknownType(version, at: start) }
        type = try reader.read()
        let flags: UInt8 = try reader.read()
        guard flags & 0x30 == 0 else { throw .reserved(at: start + 3) }
        guard let level = WriteLevel(rawValue: flags & 0x0f) else { throw .invalid(at: start + 3) }
        self.level = level
        requiresPrimary = flags & 0x80 != 0
        origin = Origin(nodeID: try reader.read(), incarnation: try reader.read())
        sequence = try reader.read()
        acknowledgedUpTo = try reader.read()
        session = try reader.read()
        let length: UInt32 = try reader.read()
        guard length <= UInt32(Limits.editBytes) else {
            throw .overLimit(UInt64(length), at: reader.offset)
        }
        payload = try reader.readBytes(Int(length))
        if flags & 0x40 != 0 {
            let count: Int = Int(try reader.read(UInt8.self))
            guard (1...Fence.limit).contains(count) else { throw .invalid(at: reader.offset - 1) }
            for _ in 0..<count {
                try fences.append(
                    Fence(room: reader.read(), holder: reader.read(), token: reader.read())
                )
            }
        }
        signature = try reader.readBytes(Self.signatureBytes)
        if version == 2 { proof = try BatchProof(reading: &reader) }
    }

    private func writeFields(version: UInt8, into writer: inout ByteWriter) {
        writer.write(version)
        writer.write(type)
        writer.write(level.rawValue | (requiresPrimary ? 0x80 : 0) | (fences.isEmpty ? 0 : 0x40))
        writer.put(origin.nodeID, origin.incarnation, sequence, acknowledgedUpTo)
        writer.write(session)
        writer.write(UInt32(payload.count))
        writer.write(payload)
        guard !fences.isEmpty else { return }
        precondition(fences.count <= Fence.limit, "a command has a bounded number of fences")
        writer.write(UInt8(fences.count))
        for fence in fences { writer.put(fence.room, fence.holder, fence.token) }
    }
}
