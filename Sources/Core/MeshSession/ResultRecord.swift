import MeshConsensus
import MeshWire

/// A command's result as replicas keep it until its origin has the answer.
///
/// A deletion leaves nothing in the state, and the record outlives the command's log entry. So the record of a
/// mergeable command also names the keys that it deleted, from which a merge recognizes a retry. They follow
/// the result as `session 16 · keys`, as far as they fit.
struct ResultRecord {
    let result: CommandResult
    private var session: SessionID = .zero
    private var deletedKeys: [String] = []

    init(_ result: CommandResult, of record: Command) {
        self.result = result
        guard !record.requiresPrimary, (try? result.get()) != nil,
            [.delete, .edit].contains(CommandType(rawValue: record.type))
        else { return }
        session = record.session
        deletedKeys =
            (try? RoomCommand(type: record.type, payload: record.payload))?.deletedKeys ?? []
    }

    init(decoding bytes: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes.raw)
        result = try CommandResult(reading: &reader)
        guard reader.remaining > 0 else { return }
        session = try reader.read()
        while reader.remaining > 0 {
            deletedKeys.append(try reader.readString(limit: ConsensusLimits.resultBytes))
        }
    }

    var deletions: [ValueSlot] { deletedKeys.map { ValueSlot(session, $0) } }

    var encoded: [UInt8] {
        guard !deletedKeys.isEmpty else { return result.encoded }
        var writer: ByteWriter = ByteWriter()
        writer.write(result.encoded)
        writer.write(session)
        for key in deletedKeys {
            // A key's length takes at most two bytes.
            guard writer.count + key.utf8.count + 2 <= ConsensusLimits.resultBytes else { break }
            writer.writeString(key)
        }
        return writer.bytes
    }
}
