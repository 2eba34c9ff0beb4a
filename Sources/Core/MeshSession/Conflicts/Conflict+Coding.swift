import MeshWire

// id       = session 16 · subject u8 · text key
// conflict = id · known u8 (· content) · side · lost: side …
// side     = u8: 1 present, 2 × ordinal (· content) · author 16 · version 24
// receipt  = id · lostCount u32

extension Conflict.ID {
    func write(to writer: inout ByteWriter) {
        writer.write(session)
        writer.write(subject.rawValue)
        writer.writeString(key)
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        self.init(
            try reader.read(),
            try reader.readCase(),
            try reader.readString(limit: Limits.keyBytes)
        )
    }
}

extension Conflict {
    func write(to writer: inout ByteWriter) {
        id.write(to: &writer)
        writer.write(flag: base != nil)
        if let base { writer.write(base) }
        kept.write(to: &writer)
        writer.writeCount(lost.count)
        for side in lost { side.write(to: &writer) }
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        let id: ID = try ID(reading: &reader)
        let base: ValueContent? = try reader.readFlag() ? try reader.readContent() : nil
        let kept: Side = try Side(reading: &reader)
        var lost: [Side] = []
        for _ in 0..<(try reader.readCount(limit: reader.remaining)) {
            lost.append(try Side(reading: &reader))
        }
        guard !lost.isEmpty else { throw .invalid(at: reader.offset) }
        self.init(
            about: id.subject,
            of: id.session,
            key: id.key,
            base: base,
            kept: kept,
            lost: lost
        )
    }
}

extension Conflict.Side {
    fileprivate func write(to writer: inout ByteWriter) {
        writer.write(flag: content != nil, ordinal: ordinal)
        if let content { writer.write(content) }
        writer.write(author)
        writer.write(version)
    }

    @_lifetime(reader: copy reader)
    fileprivate init(reading reader: inout ByteReader) throws(WireError) {
        let (isPresent, ordinal): (Bool, UInt8) = try reader.readFlagAndOrdinal()
        self.init(
            content: isPresent ? try reader.readContent() : nil,
            author: try reader.read(),
            version: try reader.readPosition(),
            ordinal: ordinal
        )
    }
}

extension ConflictReceipt {
    func write(to writer: inout ByteWriter) {
        id.write(to: &writer)
        writer.write(lostCount)
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        self.init(try Conflict.ID(reading: &reader), lostCount: Int(try reader.read(UInt32.self)))
    }
}
