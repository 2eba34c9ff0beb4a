import MeshConsensus
import MeshEngine
import MeshStore
import MeshWire

/// The `state` field of a room's record.
///
/// ```
/// policy · [4 · feature level u8, unless that is 0] · [2 · roster | 3 · roster, if the node has a database | FF · removals, if it was removed or has left]
/// ```
/// Format 1 ends after the policy, or is empty.
struct RecordState {
    var policy: MeshConsensus.PartitionPolicy = .available
    var level: FeatureLevel = .base
    var roster: Roster?
    /// Whether the node stores the room in a database, so that a missing one is damage.
    var isDurable: Bool = false
    var isEvicted: Bool = false
    /// What remains of the roster when the node is out of the room; no other member may know of them.
    var removals: [UInt8] = []

    var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        policy.encode(into: &writer)
        if level > .base { writer.write([4, level.number]) }
        guard !isEvicted else {
            return writer.bytes + [0xff] + removals
        }
        return writer.bytes + (roster.map { [isDurable ? 3 : 2] + $0.encoded } ?? [])
    }
}

extension RecordState {
    init(_ room: StoredRoom, isDurable: Bool) {
        self.init(
            policy: room.record.policy ?? .available,
            level: room.record.level,
            roster: room.record.roster,
            isDurable: isDurable,
            isEvicted: room.standing != .member,
            removals: room.encodedRemovals
        )
    }

    /// Returns the room of the file that has this state.
    func room(in file: MeshStore.RoomRecord) -> StoredRoom {
        var record: MeshEngine.RoomRecord = MeshEngine.RoomRecord(
            secret: file.secret,
            name: file.name,
            addresses: file.addresses,
            policy: policy
        )
        record.roster = roster
        record.level = level
        return isEvicted
            ? StoredRoom(former: record, encodedRemovals: removals) : StoredRoom(member: record)
    }

    init(decoding bytes: [UInt8]) throws(WireError) {
        guard !bytes.isEmpty else { return }
        var reader: ByteReader = ByteReader(bytes.raw)
        policy = try .init(reading: &reader)
        guard reader.remaining > 0 else { return }
        var format: UInt8 = try reader.read()
        if format == 4 {
            level = FeatureLevel(number: try reader.read())
            format = try reader.read()
        }
        switch format {
        case 0xff: (isEvicted, removals) = (true, try reader.readBytes(reader.remaining))
        case 2, 3:
            (roster, isDurable) = (
                try Roster(decoding: reader.readBytes(reader.remaining)), format == 3
            )
        // A later version's record need only say which version can read it.
        case _ where level > .current: break
        default: throw .unknownType(format, at: reader.offset - 1)
        }
    }
}
