import MeshWire

/// One part of ``RoomCommand/edit(_:)``: a key's new value, or `nil` to delete it.
package struct ValueEdit: Hashable, Sendable {
    /// The most edits of a command.
    package static let countLimit: Int = 2048

    package let key: String
    package let value: [UInt8]?

    package init(key: String, value: [UInt8]?) { (self.key, self.value) = (key, value) }

    init(reading reader: inout ByteReader) throws(WireError) {
        key = try reader.readString(limit: Limits.commandBytes)
        value = try reader.readFlag() ? reader.readBlob(limit: Limits.commandBytes) : nil
    }

    @_lifetime(reader: copy reader)
    static func readList(_ reader: inout ByteReader) throws(WireError) -> [ValueEdit] {
        var edits: [ValueEdit] = []
        for _ in 0..<(try reader.readCount(limit: countLimit)) {
            edits.append(try ValueEdit(reading: &reader))
        }
        return edits
    }

    func update(version: Position, by writer: ValueWriter) -> ValueTable.Update {
        (key, value.map { writer.value(.bytes($0), version: version) })
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeString(key)
        writer.write(flag: value != nil)
        if let value { writer.writeBlob(value) }
    }
}
