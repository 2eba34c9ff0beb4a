import MeshWire

/// Consecutive commands of one writer, for a session's state machine.
package struct CommandBatch: Hashable, Sendable {
    package let writer: UInt64
    /// The number of the writer's earlier commands.
    let previous: UInt64
    let payloads: [[UInt8]]
    /// The version of the writer's state machine; zero if that is not known.
    let version: UInt32

    package init(writer: UInt64, previous: UInt64, payloads: [[UInt8]], version: UInt32 = 0) {
        self.version = version
        self.writer = writer
        self.previous = previous
        self.payloads = payloads
    }

    package var last: UInt64 { previous &+ UInt64(payloads.count) }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        writer = try reader.read()
        previous = try reader.read()
        var payloads: [[UInt8]] = []
        for _ in 0..<(try reader.readCount(limit: MachineLimits.batchCount)) {
            payloads.append(try reader.readBlob(limit: Limits.valueBytes))
        }
        self.payloads = payloads
        let hasVersion: Bool = reader.remaining >= 4
        version = hasVersion ? try reader.read() : 0
        guard hasVersion == (version != 0) else { throw .invalid(at: reader.offset) }
    }

    func encode(into output: inout ByteWriter) {
        output.write(writer)
        output.write(previous)
        output.writeCount(payloads.count)
        for payload in payloads { output.writeBlob(payload) }
        if version != 0 { output.write(version) }
    }
}

/// Says where an entry of a state machine's log comes from.
package struct CommandStamp: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
        case original = 0
        /// A merge took it over from the losing side.
        case replayed = 1
        /// Both sides of a merge had it, perhaps with different results. It is not applied again.
        case duplicate = 2
    }

    package let writer: UInt64
    package let kind: Kind
    /// The version that a replica needs in order to apply it; zero if the log's snapshot tells that.
    package internal(set) var version: UInt32
}

// writer u64 · kind u8, with bit 7 set if a version u32 follows
extension CommandStamp {
    private static let versionFlag: UInt8 = 0x80

    func encode(into output: inout ByteWriter) {
        output.write(writer)
        output.write(kind.rawValue | (version == 0 ? 0 : Self.versionFlag))
        if version != 0 { output.write(version) }
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        writer = try reader.read()
        let flags: UInt8 = try reader.read()
        let hasVersion: Bool = flags & Self.versionFlag != 0
        version = hasVersion ? try reader.read() : 0
        guard let kind = Kind(rawValue: flags & ~Self.versionFlag), hasVersion == (version != 0)
        else { throw .invalid(at: reader.offset) }
        self.kind = kind
    }
}
