package import MeshWire

// The payload of the log's command 0x38 (`50-journal-and-playback.md` B3):
//
//   at i64 · basedOn position 24 · kind u8 · fields
//
//   1 item      item · card · entry u8 (· u64) · startAt i64 · isForAll u8
//   2 play      rate u8 (· i32) · firstFrame i64 · isImmediate u8
//   3 pause     itemTime i64 · snaps u8
//   4 seek      itemTime i64 · firstFrame i64 · isImmediate u8
//   5 rate      i32
//   6 ready     revision 24
//   7 suspend   suspension: token u64 · text reason · expectedEnd u8 (· i64) · isReleased u8
//   8 resume    token u64 · proposal u8 (· i64)
//   9 go        revision 24
//  10 release   revision 24
//  11 rules     count · action u8 …  count · (text reason · participantLimit u8 · milliseconds u32) …
//  12 enqueue   count · entry … · after u8 (· u64)
//  13 dequeue   entry u64
//  14 ended     revision 24
//
//   item   blob of 1 to 1,024 bytes      card   text title · duration i64 · byteCount u64 · fingerprint 32
//   entry  id u64 · item · card

extension PlaybackOperation {
    /// Appends the operation.
    package func write(to writer: inout ByteWriter) {
        writer.write(at.nanoseconds)
        writer.write(basedOn)
        switch intent {
        case .item(let item, let card, let entry, let startAt, let isForAll):
            writer.write(UInt8(1))
            writer.write(item)
            writer.write(card)
            writer.write(optional: entry)
            writer.write(startAt)
            writer.write(flag: isForAll)
        case .play(let rate, let firstFrame, let isImmediate):
            writer.write(UInt8(2))
            writer.write(optional: rate)
            writer.write(firstFrame)
            writer.write(flag: isImmediate)
        case .pause(let itemTime, let snaps):
            writer.write(UInt8(3))
            writer.write(itemTime)
            writer.write(flag: snaps)
        case .seek(let itemTime, let firstFrame, let isImmediate):
            writer.write(UInt8(4))
            writer.write(itemTime)
            writer.write(firstFrame)
            writer.write(flag: isImmediate)
        case .rate(let rate):
            writer.write(UInt8(5))
            writer.write(rate)
        case .ready(let revision):
            writer.write(UInt8(6))
            writer.write(revision)
        case .suspend(let suspension):
            writer.write(UInt8(7))
            writer.write(suspension)
        case .resume(let token, let proposal):
            writer.write(UInt8(8))
            writer.write(token)
            writer.write(optional: proposal)
        case .go(let revision):
            writer.write(UInt8(9))
            writer.write(revision)
        case .release(let revision):
            writer.write(UInt8(10))
            writer.write(revision)
        case .rules(let rules):
            writer.write(UInt8(11))
            writer.write(rules)
        case .enqueue(let entries, let place):
            writer.write(UInt8(12))
            writer.writeCount(entries.count)
            for entry in entries { writer.write(entry) }
            writer.write(optional: place)
        case .dequeue(let entry):
            writer.write(UInt8(13))
            writer.write(entry)
        case .ended(let revision):
            writer.write(UInt8(14))
            writer.write(revision)
        }
    }

    /// Reads an operation; throws unless every field is inside its limit.
    @_lifetime(reader: copy reader)
    package init(reading reader: inout ByteReader) throws(WireError) {
        at = SessionInstant(nanoseconds: try reader.read())
        basedOn = try reader.readPosition()
        let start = reader.offset
        switch try reader.read(UInt8.self) {
        case 1:
            intent = .item(
                try reader.readItem(),
                card: try reader.readCard(),
                entry: try reader.readOptional(),
                startAt: try reader.read(),
                isForAll: try reader.readFlag()
            )
        case 2:
            intent = .play(
                rate: try reader.readOptional(),
                firstFrame: try reader.read(),
                isImmediate: try reader.readFlag()
            )
        case 3: intent = .pause(itemTime: try reader.read(), snaps: try reader.readFlag())
        case 4:
            intent = .seek(
                itemTime: try reader.read(),
                firstFrame: try reader.read(),
                isImmediate: try reader.readFlag()
            )
        case 5: intent = .rate(try reader.read())
        case 6: intent = .ready(revision: try reader.readPosition())
        case 7: intent = .suspend(try reader.readSuspension())
        case 8: intent = .resume(token: try reader.read(), proposing: try reader.readOptional())
        case 9: intent = .go(revision: try reader.readPosition())
        case 10: intent = .release(revision: try reader.readPosition())
        case 11: intent = .rules(try reader.readRules())
        case 12:
            var entries: [PlaylistEntry] = []
            for _ in 0..<(try reader.readCount(limit: PlaybackState.playlistLimit)) {
                entries.append(try reader.readEntry())
            }
            intent = .enqueue(entries, after: try reader.readOptional())
        case 13: intent = .dequeue(try reader.read())
        case 14: intent = .ended(revision: try reader.readPosition())
        case let kind: throw .unknownType(kind, at: start)
        }
    }
}

extension ByteWriter {
    mutating func write<Value: FixedWidthInteger & BitwiseCopyable>(
        optional value: Value?
    ) {
        write(flag: value != nil)
        if let value { write(value) }
    }

    mutating func write(_ item: ItemID) { writeBlob(item.bytes) }

    mutating func write(_ card: ItemCard) {
        writeString(card.title)
        write(card.duration)
        write(card.byteCount)
        write(card.fingerprint)
    }

    mutating func write(_ entry: PlaylistEntry) {
        write(entry.id)
        write(entry.item)
        write(entry.card)
    }

    mutating func write(_ suspension: PlaybackSuspension) {
        write(suspension.token)
        writeString(suspension.reason.name)
        write(optional: suspension.expectedEnd?.nanoseconds)
        write(flag: suspension.isReleased)
    }

    mutating func write(_ rules: PlaybackRules) {
        write(rules.leadOnly.reduce(0) { $0 | 1 << $1.rawValue } as UInt8)
        writeCount(rules.waits.count)
        for wait in rules.waits {
            writeString(wait.reason.name)
            write(wait.participantLimit)
            write(wait.milliseconds)
        }
    }
}

extension ByteReader {
    @_lifetime(self: copy self)
    mutating func readOptional<Value: FixedWidthInteger & BitwiseCopyable>(
        _: Value.Type = Value.self
    ) throws(WireError) -> Value? {
        try readFlag() ? try read() : nil
    }

    @_lifetime(self: copy self)
    mutating func readItem() throws(WireError) -> ItemID {
        let start = offset
        guard let item = ItemID(try readBlob(limit: ItemID.byteLimit)) else {
            throw .invalid(at: start)
        }
        return item
    }

    @_lifetime(self: copy self)
    mutating func readCard() throws(WireError) -> ItemCard {
        ItemCard(
            title: try readString(limit: ItemCard.titleBytes),
            duration: try read(),
            byteCount: try read(),
            fingerprint: try read()
        )
    }

    @_lifetime(self: copy self)
    mutating func readEntry() throws(WireError) -> PlaylistEntry {
        PlaylistEntry(id: try read(), item: try readItem(), card: try readCard())
    }

    @_lifetime(self: copy self)
    mutating func readReason() throws(WireError) -> SuspensionReason {
        SuspensionReason(try readString(limit: SuspensionReason.byteLimit))
    }

    @_lifetime(self: copy self)
    mutating func readSuspension() throws(WireError) -> PlaybackSuspension {
        var suspension = PlaybackSuspension(
            token: try read(),
            reason: try readReason(),
            expectedEnd: try readOptional().map(SessionInstant.init(nanoseconds:))
        )
        suspension.isReleased = try readFlag()
        return suspension
    }

    @_lifetime(self: copy self)
    mutating func readRules() throws(WireError) -> PlaybackRules {
        var rules = PlaybackRules()
        let start = offset
        let bits: UInt8 = try read()
        guard bits >> PlaybackRules.Action.allCases.count == 0 else { throw .invalid(at: start) }
        rules.leadOnly = Set(PlaybackRules.Action.allCases.filter { bits >> $0.rawValue & 1 == 1 })
        for _ in 0..<(try readCount(limit: PlaybackRules.waitLimit)) {
            let start = offset
            let wait = PlaybackRules.Wait(
                try readReason(),
                participantLimit: try read(),
                milliseconds: try read()
            )
            guard wait.milliseconds <= PlaybackRules.Wait.longest else {
                throw .invalid(at: start)
            }
            rules.waits.append(wait)
        }
        return rules
    }
}
