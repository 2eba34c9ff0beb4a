// The canonical bytes of the room's state: equal states give equal bytes. Lists are a varint
// count and their elements, sorted and without doubles; `process` is node 32 · incarnation u64 ·
// tag u64; `position` is 24 bytes.
//
//   FE and the rules' version u8, unless that is 0
//   3 and what is held by reference (see PagedValues), if anything is; those sessions have no values below
//   version u8 (2 if it has leases, else 1) · hasPolicy u8 (· policy) · leader u64
//   members, by process:   process · profile · isPresent u8 · changedAt position
//   sessions, by id:       id 16 · initiator process · startedAt position · lifetime u8
//                          activity · options 13 · leadMode u8 · text slot · lead 16 (zero: none)
//                          isLeadReserved u8 · nextNumber u32 · bans: node 32 … · kicked: id 16 …
//     participants, by number:   id 16 · number u32 · process · joinedAt position · isPresent u8
//                                decidedMove u64
//     values, by key:            text key · kind u8 · content · version position · author 16
//   journal, in order:         entry (see JournalEntry) · author 16 · node 32
//   log                        nextIndex u64 · entries: index u64 · position · author 16 · draft
//   playback                   (see MeshWire's PlaybackState+Coding.swift)
//   extended:                  bit 7 of lifetime adds declinesHosting u8 to each participant,
//                              and hasMachine u8 before the log (see OrderedLog)
//   written:                   bit 6 of lifetime adds u8 (1 final, 2 × ordinal) to each value, and at the end
//                              the history of its writes (see WriteHistory)
//   incumbent:                 bit 5 of lifetime adds the host that keeps its role, 16, after the lead
//   content                0 bytes: blob | 1 counter: i64 | 2 set: blobs, sorted
//   conflicts, sorted (see Conflict+Coding.swift); none from version 4 of the rules on, which pages them
//   unlisted u32
//   leases, in version 2:  locks (see LockTable) · for each session, the indexes of its ephemeral values
//   revisions, unless all are zero:   position … of each journal record, in the order above
//                                     then, unless all are zero, the broughtAt position of each session

package import MeshConsensus
import MeshTimeline
package import MeshWire

extension RoomState {
    /// The canonical bytes of the state.
    package func snapshot() -> [UInt8] {
        var writer = ByteWriter(capacity: 4096)
        writer.write(rules.prefix)
        let paged: PagedValues = pagedValues
        if !paged.isEmpty {
            writer.write(Self.pagedVersion)
            paged.encode(into: &writer)
        }
        var inline: RoomState = self
        for index in sessions.indices
        where paged.tables.contains(where: { $0.session == sessions[index].id }) {
            inline.sessions[index].values = ValueTable()
        }
        inline.write(to: &writer)
        return writer.bytes
    }

    package var pages: [any Page] { pagedValues.pages }

    package var transferBytes: Int {
        let tables: [ValueTable] = conflicts.groups.flatMap(\.tables) + imports.map(\.table)
        return tables.reduce(byteCount) { $0 + $1.byteCount }
            + staged.pages.reduce(0) { $0 + $1.bytes.count }
    }

    package func page(decoding bytes: [UInt8]) throws(WireError) -> any Page {
        try ValuePage(decoding: bytes, digest: paging.digest)
    }

    private static let pagedVersion: UInt8 = 3

    /// A table of one page stays inline, which spares a small room the round trip for it.
    var pagedValues: PagedValues {
        let large: [RoomSession] = sessions.filter {
            rules.pagesValues && $0.values.directory.count > 1
        }
        return PagedValues(
            staged: staged,
            imports: imports,
            tables: large.map { PagedTable(session: $0.id, values: $0.values) },
            conflicts: rules.mergesLosslessly ? conflicts : nil
        )
    }

    private func write(to writer: inout ByteWriter) {
        writer.write(UInt8(hasLeases ? 2 : 1))
        writer.write(flag: policy != nil)
        policy?.encode(into: &writer)
        writer.write(leader)
        writer.writeCount(members.count)
        for member in members {
            writer.write(member.process)
            member.profile.write(to: &writer)
            writer.write(flag: member.isPresent)
            writer.write(member.changedAt)
        }
        writer.writeCount(sessions.count)
        for session in sessions { session.write(to: &writer) }
        let inline: [Conflict] = rules.mergesLosslessly ? [] : conflicts.conflicts
        writer.writeCount(inline.count)
        for conflict in inline { conflict.write(to: &writer) }
        writer.write(conflicts.unlisted)
        if hasLeases { writeLeases(to: &writer) }
        for revision in revisions { writer.write(revision) }
    }

    /// Takes over a state that has no pages.
    package mutating func restore(from snapshot: RawSpan) throws(WireError) {
        try restore(from: snapshot) { $0.isEmpty ? [] : nil }
    }

    /// Takes over the state that `snapshot` holds.
    ///
    /// Throws without a change if the bytes are not canonical or break a limit.
    package mutating func restore(from snapshot: RawSpan, pages: PageLookup) throws(WireError) {
        var restored = RoomState(retention, paging, digest: digest)
        var reader = ByteReader(snapshot)
        restored.rules = RulesVersion(prefixOf: snapshot)
        guard restored.rules <= .current else { throw .invalid(at: 1) }
        _ = try reader.readBytes(restored.rules.prefix.count)
        var version: UInt8 = try reader.read()
        let paged: PagedValues? =
            version == Self.pagedVersion
            ? try PagedValues(
                reading: &reader,
                hasConflicts: restored.rules.mergesLosslessly,
                pages: pages
            ) : nil
        if paged != nil { version = try reader.read() }
        guard version == 1 || version == 2 else { throw .unknownType(version, at: 0) }
        if try reader.readFlag() { restored.policy = try PartitionPolicy(reading: &reader) }
        restored.leader = try reader.read()
        for _ in 0..<(try reader.readCount(limit: SessionLimits.members)) {
            let start = reader.offset
            let member = RoomMember(
                process: try reader.readProcess(),
                profile: try reader.readKnownProfile(),
                isPresent: try reader.readFlag(),
                changedAt: try reader.readPosition()
            )
            if let last = restored.members.last, last.process >= member.process {
                throw .invalid(at: start)
            }
            restored.members.append(member)
        }
        for _ in 0..<(try reader.readCount(limit: Limits.sessions)) {
            let start = reader.offset
            let session = try RoomSession(reading: &reader, limits: restored.limits, paging)
            if let last = restored.sessions.last, last.id >= session.id {
                throw .invalid(at: start)
            }
            guard restored.slotIndex(session.slot) == nil else { throw .invalid(at: start) }
            restored.sessions.append(session)
        }
        restored.conflicts = paged?.conflicts ?? ConflictList()
        try restored.readFormerConflicts(&reader)
        restored.conflicts.unlisted = try reader.read()
        if version == 2 { try restored.readLeases(&reader) }
        if reader.remaining > 0 { try restored.readRevisions(&reader) }
        try reader.finish()
        // Paged values are not counted: consensus bounds them, and refusing a committed state would lose it.
        guard restored.byteCount <= restored.limits.roomBytes else {
            throw .overLimit(UInt64(restored.byteCount), at: reader.offset)
        }
        for table in paged?.tables ?? [] {
            guard restored.rules.pagesValues, let index = restored.sessionIndex(table.session),
                restored.sessions[index].values.count == 0
            else { throw .invalid(at: reader.offset) }
            restored.sessions[index].values = table.values
        }
        restored.staged = paged?.staged ?? StagedPages()
        restored.imports = paged?.imports ?? []
        restored.position = nil
        restored.events.removeAll()
        self = restored
    }

    /// The positions that end a snapshot.
    private var revisions: [Position] {
        var positions: [Position] = sessions.flatMap { $0.journal.map(\.revision) }
        if sessions.contains(where: { $0.broughtAt != .zero }) {
            positions += sessions.map(\.broughtAt)
        }
        return positions.allSatisfy { $0 == .zero } ? [] : positions
    }

    private var hasLeases: Bool {
        locks != LockTable() || sessions.contains { $0.values.totals.ephemeralCount > 0 }
    }

    private func writeLeases(to writer: inout ByteWriter) {
        locks.encode(into: &writer)
        for entries in sessions.map(\.values.entries) {
            let indexes: [Int] = entries.indices.filter { entries[$0].value.isEphemeral }
            writer.writeCount(indexes.count)
            for index in indexes { writer.writeCount(index) }
        }
    }

    @_lifetime(reader: copy reader)
    private mutating func readLeases(_ reader: inout ByteReader) throws(WireError) {
        locks = try LockTable(reading: &reader)
        for session in sessions.indices {
            let entries: [ValueTable.Entry] = sessions[session].values.entries
            var unread: Range<Int> = entries.indices
            var updates: [ValueTable.Update] = []
            for _ in 0..<(try reader.readCount(limit: entries.count)) {
                let index: Int = try reader.readCount(limit: entries.count)
                guard unread.contains(index) else { throw .invalid(at: reader.offset) }
                var value: StoredValue = entries[index].value
                value.isEphemeral = true
                guard !value.isFinal else { throw .invalid(at: reader.offset) }
                updates.append((entries[index].key, value))
                unread = index + 1..<entries.count
            }
            sessions[session].values.apply(updates, paging)
        }
        guard hasLeases else { throw .invalid(at: reader.offset) }
    }

    @_lifetime(reader: copy reader)
    private mutating func readRevisions(_ reader: inout ByteReader) throws(WireError) {
        let start: Int = reader.offset
        for session in sessions.indices {
            for record in sessions[session].journal.indices {
                sessions[session].journal[record].revision = try reader.readPosition()
            }
        }
        guard reader.remaining > 0 else {
            guard !revisions.isEmpty else { throw .invalid(at: start) }
            return
        }
        for session in sessions.indices { sessions[session].broughtAt = try reader.readPosition() }
        guard sessions.contains(where: { $0.broughtAt != .zero }) else { throw .invalid(at: start) }
    }
}

extension RoomSession {
    /// Marks the encoding of a session that has a state machine, or a participant that declines hosting.
    private static let extendedFlag: UInt8 = 0x80
    /// Marks the encoding of a session that has a ``WriteHistory``.
    private static let writtenFlag: UInt8 = 0x40
    /// Marks the encoding of a session that has an ``incumbent``.
    private static let incumbentFlag: UInt8 = 0x20

    private var isExtended: Bool { log.machine != nil || !hostDecliners.isEmpty }

    func write(to writer: inout ByteWriter) {
        let isExtended: Bool = isExtended
        writer.write(id)
        writer.write(initiator)
        writer.write(startedAt)
        let isWritten: Bool = writes != WriteHistory()
        let flags: UInt8 = (isExtended ? Self.extendedFlag : 0) | (isWritten ? Self.writtenFlag : 0)
        writer.write(lifetime.rawValue | flags | (incumbent == nil ? 0 : Self.incumbentFlag))
        writer.write(activity)
        writer.write(options)
        writer.write(leadMode.rawValue)
        writer.writeString(slot)
        writer.write(lead ?? .zero)
        if let incumbent { writer.write(incumbent) }
        writer.write(flag: isLeadReserved)
        writer.write(nextNumber)
        writer.writeCount(bans.count)
        for ban in bans { writer.write(ban) }
        writer.writeCount(kicked.count)
        for participant in kicked { writer.write(participant) }
        writer.writeCount(participants.count)
        for participant in participants {
            writer.write(participant.id)
            writer.write(participant.number)
            writer.write(participant.process)
            writer.write(participant.joinedAt)
            writer.write(flag: participant.isPresent)
            writer.write(participant.decidedMove)
            if isExtended { writer.write(flag: participant.declinesHosting) }
        }
        writer.writeCount(values.count)
        for entry in values.entries {
            writer.writeString(entry.key)
            writer.write(entry.value.content)
            writer.write(entry.value.version)
            writer.write(entry.value.author)
            if isWritten { writer.write(flag: entry.value.isFinal, ordinal: entry.value.ordinal) }
        }
        writer.writeCount(journal.count)
        for record in journal { writer.write(record) }
        if isExtended { writer.write(flag: log.machine != nil) }
        log.encode(into: &writer)
        writer.write(playback)
        if isWritten { writes.encode(into: &writer) }
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader, limits: StateLimits, _ paging: Paging) throws(WireError)
    {
        let start = reader.offset
        let id: SessionID = try reader.read()
        let initiator = try reader.readProcess()
        let startedAt = try reader.readPosition()
        let flags: UInt8 = try reader.read()
        let isExtended: Bool = flags & Self.extendedFlag != 0
        let isWritten: Bool = flags & Self.writtenFlag != 0
        let markers: UInt8 = Self.extendedFlag | Self.writtenFlag | Self.incumbentFlag
        guard let lifetime = SessionLifetime(rawValue: flags & ~markers) else {
            throw .invalid(at: reader.offset - 1)
        }
        let activity = try reader.readActivity()
        let options = try reader.readOptions()
        let leadMode: LeadMode = try reader.readCase()
        let blueprint = SessionBlueprint(
            activity: activity,
            lifetime: lifetime,
            leadMode: leadMode,
            options: options,
            slot: try reader.readString(limit: SessionLimits.slotBytes)
        )
        do {
            try RoomCommand.startSession(blueprint).validate()
        } catch {
            throw .invalid(at: start)
        }
        self.init(id: id, initiator: initiator, startedAt: startedAt, blueprint: blueprint)
        let lead: ParticipantID = try reader.read()
        self.lead = lead == .zero ? nil : lead
        if flags & Self.incumbentFlag != 0 { incumbent = try reader.read() as ParticipantID }
        isLeadReserved = try reader.readFlag()
        nextNumber = try reader.read()
        for _ in 0..<(try reader.readCount(limit: SessionLimits.bans)) {
            let start = reader.offset
            let ban: NodeID = try reader.read()
            if let last = bans.last, last >= ban { throw .invalid(at: start) }
            bans.append(ban)
        }
        for _ in 0..<(try reader.readCount(limit: SessionLimits.kicked)) {
            kicked.append(try reader.read())
        }
        try readParticipants(&reader, isExtended: isExtended)
        try readValues(&reader, isWritten: isWritten, limits: limits, paging)
        try readJournal(&reader)
        let hasMachine: Bool = isExtended ? try reader.readFlag() : false
        log = try OrderedLog(reading: &reader, hasMachine: hasMachine)
        playback = try reader.readPlayback()
        if isWritten { writes = try WriteHistory(reading: &reader) }
        let isLeadKnown = self.lead.map { participant($0) != nil } ?? true
        guard id != .zero, isLeadKnown, isExtended == self.isExtended else {
            throw .invalid(at: start)
        }
    }

    @_lifetime(reader: copy reader)
    private mutating func readParticipants(
        _ reader: inout ByteReader,
        isExtended: Bool
    ) throws(WireError) {
        for _ in 0..<(try reader.readCount(limit: Limits.participants)) {
            let start = reader.offset
            let next = Participant(
                id: try reader.read(),
                number: try reader.read(),
                process: try reader.readProcess(),
                joinedAt: try reader.readPosition(),
                isPresent: try reader.readFlag(),
                decidedMove: try reader.read(),
                declinesHosting: isExtended ? try reader.readFlag() : false
            )
            let isAscending = participants.last.map { $0.number < next.number } ?? true
            let isNew = participants.allSatisfy { $0.id != next.id && $0.process != next.process }
            guard isAscending, isNew, next.number >= 1, next.number < nextNumber else {
                throw .invalid(at: start)
            }
            participants.append(next)
        }
    }

    @_lifetime(reader: copy reader)
    private mutating func readValues(
        _ reader: inout ByteReader,
        isWritten: Bool,
        limits: StateLimits,
        _ paging: Paging
    ) throws(WireError) {
        var entries: [ValueTable.Entry] = []
        for _ in 0..<(try reader.readCount(limit: limits.valueCount)) {
            let start = reader.offset
            let key = try reader.readString(limit: Limits.keyBytes)
            var value = StoredValue(
                content: try reader.readContent(),
                version: try reader.readPosition(),
                author: try reader.read()
            )
            if isWritten { (value.isFinal, value.ordinal) = try reader.readFlagAndOrdinal() }
            guard (entries.last?.key ?? "").utf8.lexicographicallyPrecedes(key.utf8) else {
                throw .invalid(at: start)
            }
            entries.append(ValueTable.Entry(key: key, value: value))
        }
        values = ValueTable(entries, paging)
        guard values.byteCount <= limits.sessionBytes else {
            throw .overLimit(UInt64(values.byteCount), at: reader.offset)
        }
    }
}

extension RoomSession {
    @_lifetime(reader: copy reader)
    private mutating func readJournal(_ reader: inout ByteReader) throws(WireError) {
        var known: Set<AttachmentID> = []
        for _ in 0..<(try reader.readCount(limit: SessionLimits.journalEntries)) {
            let start = reader.offset
            let record = try reader.readJournalRecord()
            guard known.insert(record.entry.id).inserted else { throw .invalid(at: start) }
            journal.append(record)
        }
    }
}

extension ByteWriter {
    mutating func write(_ process: ProcessID) {
        write(process.nodeID)
        write(process.incarnation)
        write(process.tag)
    }

    mutating func write(_ content: ValueContent) {
        switch content {
        case .bytes(let bytes):
            write(UInt8(0))
            writeBlob(bytes)
        case .counter(let value):
            write(UInt8(1))
            write(value)
        case .set(let elements):
            write(UInt8(2))
            writeCount(elements.count)
            for element in elements { writeBlob(element) }
        }
    }
}

extension ByteReader {
    @_lifetime(self: copy self)
    mutating func readProcess() throws(WireError) -> ProcessID {
        ProcessID(nodeID: try read(), incarnation: try read(), tag: try read())
    }

    @_lifetime(self: copy self)
    mutating func readContent() throws(WireError) -> ValueContent {
        let start = offset
        switch try read(UInt8.self) {
        case 0:
            return .bytes(try readBlob(limit: Limits.valueBytes))
        case 1:
            return .counter(try read())
        case 2:
            var elements: [[UInt8]] = []
            // An element costs at least its length and two bytes of the set's limit.
            for _ in 0..<(try readCount(limit: Limits.valueBytes / 2)) {
                let next = try readBlob(limit: SessionLimits.elementBytes)
                if let last = elements.last {
                    guard last.lexicographicallyPrecedes(next) else { throw .invalid(at: start) }
                }
                elements.append(next)
            }
            let content = ValueContent.set(elements)
            guard content.byteCount <= Limits.valueBytes else { throw .invalid(at: start) }
            return content
        default:
            throw .invalid(at: start)
        }
    }
}
