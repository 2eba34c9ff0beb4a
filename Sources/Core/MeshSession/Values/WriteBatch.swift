package import MeshConsensus
package import MeshWire

/// Final writes of one node to one session, which share a log entry, its signature and its retry record.
///
/// Each write has its own condition, fences and result, and is applied as if it were a command by itself. No two
/// have the same key, so that a merge can tell a key's writes apart by their positions. Only final writes are batched,
/// because a merge has to report on each mergeable one.
///
/// ```
/// payload   count · (type u16 · count · (room u64 · holder u64 · token u64) … · blob payload) …
/// result    7 · result of each write …
/// ```
package struct WriteBatch: Sendable {
    private struct Write: Sendable {
        let type: UInt16
        let fences: [Fence]
        let payload: [UInt8]
    }

    /// The command's type; its high byte is the version of the rules that has introduced it.
    package static let type: UInt16 = 0x60a
    /// The results of so many writes always fit into the result of a command.
    package static let countLimit: Int = 32
    private static let resultKind: UInt8 = 7
    private static let types: [UInt16] = [CommandType.put, .compareAndSet, .delete].map(\.rawValue)

    private var writes: [Write] = []
    private var keys: [String] = []
    private var byteCount: Int = 0

    package init() {}

    package var count: Int { writes.count }

    /// Returns whether a command of this kind can be part of a batch.
    package static func admits(_ command: RoomCommand) -> Bool {
        types.contains(command.type.rawValue)
    }

    /// Adds a write, unless the batch is full or has its key.
    package mutating func append(_ command: RoomCommand, fences: [Fence]) -> Bool {
        assert(Self.admits(command))
        // Equivalent strings can be different keys; they then end a batch without need.
        guard count < Self.countLimit, let key = command.valueKey, !keys.contains(key) else {
            return false
        }
        let payload: [UInt8] = command.payload
        let size: Int = payload.count + 24 * fences.count + 8
        guard writes.isEmpty || byteCount + size <= Limits.commandBytes else { return false }
        writes.append(Write(type: command.type.rawValue, fences: fences, payload: payload))
        keys.append(key)
        byteCount += size
        return true
    }

    /// Puts the writes into a command; a single one needs no batch.
    package func fill(_ record: inout Command) {
        assert(count > 0)
        guard count > 1 else { return Self.fill(&record, with: writes[0]) }
        var writer: ByteWriter = ByteWriter(capacity: byteCount)
        writer.writeCount(count)
        for write in writes {
            writer.write(write.type)
            writer.writeCount(write.fences.count)
            for fence in write.fences {
                for word in [fence.room, fence.holder, fence.token] { writer.write(word) }
            }
            writer.writeBlob(write.payload)
        }
        Self.fill(&record, with: Write(type: Self.type, fences: [], payload: writer.bytes))
    }

    /// Returns a command for each write, or `nil` if the record is no valid batch.
    static func split(_ record: Command) -> [Command]? {
        guard record.type == type, record.requiresPrimary, record.fences.isEmpty,
            let writes = try? decode(record.payload)
        else { return nil }
        return writes.map { write in
            var part: Command = record
            fill(&part, with: write)
            return part
        }
    }

    static func encode(_ results: [CommandResult]) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 1 + 26 * results.count)
        writer.write(resultKind)
        for result in results { result.encode(into: &writer) }
        assert(writer.count <= ConsensusLimits.resultBytes)
        return writer.bytes
    }

    /// Returns the result of each write, or `nil` if the bytes are not the result of a batch.
    package static func results(in bytes: [UInt8]) -> [CommandResult]? {
        var reader: ByteReader = ByteReader(bytes.raw)
        guard (try? reader.read(UInt8.self)) == resultKind else { return nil }
        var results: [CommandResult] = []
        while reader.remaining > 0 {
            guard let result = try? CommandResult(reading: &reader) else { return nil }
            results.append(result)
        }
        return results
    }

    private static func fill(_ record: inout Command, with write: Write) {
        record.type = write.type
        record.fences = write.fences
        record.payload = write.payload
    }

    private static func decode(_ payload: [UInt8]) throws(WireError) -> [Write] {
        var reader: ByteReader = ByteReader(payload.raw)
        var writes: [Write] = []
        for _ in 0..<(try reader.readCount(limit: countLimit)) {
            let type: UInt16 = try reader.read()
            guard types.contains(type) else { throw .invalid(at: reader.offset) }
            var fences: [Fence] = []
            for _ in 0..<(try reader.readCount(limit: Fence.limit)) {
                try fences.append(
                    Fence(room: reader.read(), holder: reader.read(), token: reader.read())
                )
            }
            let payload: [UInt8] = try reader.readBlob(limit: Limits.commandBytes)
            writes.append(Write(type: type, fences: fences, payload: payload))
        }
        try reader.finish()
        return writes
    }
}

extension Command {
    /// The writes of a batch as commands of their own, or else this command.
    package var parts: [Command] { WriteBatch.split(self) ?? [self] }

    /// Returns each of the ``parts`` with its share of this command's result.
    func parts(with result: [UInt8]?) -> [(command: Command, result: [UInt8]?)] {
        guard let parts = WriteBatch.split(self) else { return [(self, result)] }
        let results: [CommandResult] = result.flatMap(WriteBatch.results) ?? []
        return parts.indices.map { (parts[$0], results.dropFirst($0).first?.encoded) }
    }
}

// A value's place in its batch shares a byte with a flag, so that values from before batches keep their bytes.
extension ByteWriter {
    mutating func write(flag: Bool, ordinal: UInt8) { write(ordinal << 1 | (flag ? 1 : 0)) }
}

extension ByteReader {
    @_lifetime(self: copy self)
    mutating func readFlagAndOrdinal() throws(WireError) -> (flag: Bool, ordinal: UInt8) {
        let byte: UInt8 = try read()
        guard byte >> 1 < WriteBatch.countLimit else { throw .invalid(at: offset - 1) }
        return (byte & 1 != 0, byte >> 1)
    }
}
