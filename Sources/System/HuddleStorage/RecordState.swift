import MeshConsensus
import MeshEngine
import MeshStore
import MeshWire

/// The `state` field of a room's record.
///
/// ```
/// genesis policy · 5 · format u8 (19) · hasPolicy u8 (· policy) · hasDurableVoters u8 · witnessedWrite 24 ·
/// [2 · roster | 3 · roster, if the node has a database | FF · removals, if it was removed or has left]
/// ```
/// Format 1 ends after the policy, or is empty. Formats 2 to 10 lack the 5 and their number, and format 11 may
/// have `4 · 1` in their place. Before format 13, the genesis policy was the room's policy. Format 17 adds
/// `hasDurableVoters`, and format 19 `witnessedWrite`.
struct RecordState {
    /// The format of the record and of the room's database.
    ///
    /// A version refuses any later one, whose database it would take for damaged.
    private static let format: UInt8 = 19

    var genesisPolicy: MeshConsensus.PartitionPolicy = .available
    /// `nil` if nobody has chosen one.
    var policy: MeshConsensus.PartitionPolicy?
    var roster: Roster?
    var hasDurableVoters: Bool = false
    var witnessedWrite: Position = .zero
    /// Whether the node stores the room in a database, so that a missing one is damage.
    var isDurable: Bool = false
    var isEvicted: Bool = false
    /// What remains of the roster when the node is out of the room; no other member may know of them.
    var removals: [UInt8] = []
    /// The format in which it was read, or zero for one that has no number.
    private var storedFormat: UInt8 = Self.format

    var isOutdated: Bool { storedFormat < Self.format }
    var predatesChosenPolicy: Bool { storedFormat < 13 }

    var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        genesisPolicy.encode(into: &writer)
        writer.write([5, Self.format, policy == nil ? 0 : 1])
        policy?.encode(into: &writer)
        writer.write(UInt8(hasDurableVoters ? 1 : 0))
        writer.write(witnessedWrite)
        guard !isEvicted else {
            return writer.bytes + [0xff] + removals
        }
        return writer.bytes + (roster.map { [isDurable ? 3 : 2] + $0.encoded } ?? [])
    }
}

extension RecordState {
    init(_ room: StoredRoom, isDurable: Bool) {
        self.init()
        genesisPolicy = room.record.genesisPolicy
        policy = room.record.policy
        roster = room.record.roster
        hasDurableVoters = room.record.hasDurableVoters
        witnessedWrite = room.record.witnessedWrite
        self.isDurable = isDurable
        isEvicted = room.standing != .member
        removals = room.encodedRemovals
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
        record.hasDurableVoters = hasDurableVoters
        record.witnessedWrite = witnessedWrite
        record.genesisPolicy = genesisPolicy
        return isEvicted
            ? StoredRoom(former: record, encodedRemovals: removals) : StoredRoom(member: record)
    }

    init(decoding bytes: [UInt8]) throws(WireError) {
        storedFormat = 0
        guard !bytes.isEmpty else { return }
        var reader: ByteReader = ByteReader(bytes.raw)
        genesisPolicy = try .init(reading: &reader)
        // `available` was the default, so most of its rooms' owners never chose it.
        policy = genesisPolicy.isMajority ? genesisPolicy : nil
        guard reader.remaining > 0 else { return }
        var tag: UInt8 = try reader.read()
        if tag == 4 || tag == 5 {
            let number: UInt8 = try reader.read()
            guard number <= Self.format else { throw .invalid(at: reader.offset - 1) }
            storedFormat = number
            if !predatesChosenPolicy {
                policy = try reader.readFlag() ? .init(reading: &reader) : nil
            }
            if storedFormat >= 17 { hasDurableVoters = try reader.readFlag() }
            if storedFormat >= 19 { witnessedWrite = try reader.readPosition() }
            guard reader.remaining > 0 else { return }
            tag = try reader.read()
        }
        switch tag {
        case 0xff: (isEvicted, removals) = (true, try reader.readBytes(reader.remaining))
        case 2, 3:
            roster = try Roster(decoding: reader.readBytes(reader.remaining))
            isDurable = tag == 3
        default: throw .unknownType(tag, at: reader.offset - 1)
        }
    }
}
