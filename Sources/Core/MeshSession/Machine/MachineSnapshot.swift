import MeshWire

/// An application's state after some entries of its session's log; the room does not read the bytes.
package struct MachineSnapshot: Hashable, Sendable {
    package let name: String
    package let version: UInt32
    package let mark: LogMark
    package let bytes: [UInt8]

    package init(name: String, version: UInt32, mark: LogMark, bytes: [UInt8]) {
        self.name = name
        self.version = version
        self.mark = mark
        self.bytes = bytes
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        name = try reader.readString(limit: SessionLimits.identifierBytes)
        version = try reader.read()
        mark = try LogMark(reading: &reader)
        bytes = try reader.readBlob(limit: MachineLimits.snapshotBytes)
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeString(name)
        writer.write(version)
        mark.encode(into: &writer)
        writer.writeBlob(bytes)
    }

    func validate() throws(CommandRefusal) {
        try RoomCommand.require(name.utf8.count, atMost: SessionLimits.identifierBytes)
        try RoomCommand.require(bytes.count, atMost: MachineLimits.snapshotBytes)
    }
}
