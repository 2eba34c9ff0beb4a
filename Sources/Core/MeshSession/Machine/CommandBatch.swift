import MeshWire

/// Consecutive commands of one writer, for a session's state machine.
package struct CommandBatch: Hashable, Sendable {
    package let writer: UInt64
    /// The number of the writer's earlier commands.
    let previous: UInt64
    let payloads: [[UInt8]]

    package init(writer: UInt64, previous: UInt64, payloads: [[UInt8]]) {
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
    }

    func encode(into output: inout ByteWriter) {
        output.write(writer)
        output.write(previous)
        output.writeCount(payloads.count)
        for payload in payloads { output.writeBlob(payload) }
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
}
