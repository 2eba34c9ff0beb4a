import MeshConsensus
import MeshWire

/// What a merge changes in the room's state, ready to be done on every replica alike.
///
/// ```
/// version u8: 3; or 4 and the digests of the ``PatchPages`` that hold a patch of version 3
/// digests of the pages below, which are staged or part of the state: 32 …
/// the tables that replace sessions' values:  session 16 · table by reference …
/// replacesConflicts u8 (· list of conflicts by reference)
/// profiles:  process 48 · profile …
/// ended:     session 16 …
/// started:   session as in a snapshot …
/// sessions:  session 16
///              left:    participant 16 · removed u8 …
///              joined:  participant 16 · process 48 …
///              bans:    node 32 …   kicked: participant 16 …
///              values:  text key · u8: 1 present, 2 × ordinal (· content · author 16 · version 24) …
///              removed: attachment 16 …   added: record as in a snapshot …
///              lowestRevision 24
/// conflicts: conflict …        settled: id …        (see Conflict+Coding.swift)
/// unlisted u32
/// replays, unless there are none:  session 16 · replay (see LogReplay) …
/// ```
///
/// Stored patches of the versions 1 and 2 have no digests, list of conflicts, versions or lowest revisions.
/// Version 1 has no tables either, and those of version 2 take the staged pages in their order.
struct RoomPatch: Hashable, Sendable {
    struct Profile: Hashable, Sendable {
        var process: ProcessID
        var profile: MemberProfile
    }

    struct Leaving: Hashable, Sendable {
        var participant: ParticipantID
        /// Somebody removed it; else it left.
        var isRemoval: Bool
    }

    struct Joining: Hashable, Sendable {
        var participant: ParticipantID
        var process: ProcessID
    }

    struct Value: Hashable, Sendable {
        var key: String
        /// `nil`: removed.
        var content: ValueContent?
        var author: ParticipantID
        /// The entry that wrote it on the losing branch; zero if the merge itself makes the value.
        var version: Position = .zero
        var ordinal: UInt8 = 0

        /// `merge` is the position of the merge entry, or zero while that is pending.
        func update(at merge: Position) -> ValueTable.Update {
            let version: Position = version == .zero ? merge : version
            let writer: ValueWriter = ValueWriter(author: author, isFinal: false, ordinal: ordinal)
            return (key, content.map { writer.value($0, version: version) })
        }
    }

    struct Session: Hashable, Sendable {
        var id: SessionID
        var left: [Leaving] = []
        var joined: [Joining] = []
        var bans: [NodeID] = []
        var kicked: [ParticipantID] = []
        var values: [Value] = []
        var removed: [AttachmentID] = []
        var added: [JournalRecord] = []
        /// The lowest revision of the values that it gets, here or in a table; zero if it gets none.
        var lowestRevision: Position = .zero

        var isEmpty: Bool {
            left.isEmpty && joined.isEmpty && bans.isEmpty && kicked.isEmpty && values.isEmpty
                && removed.isEmpty && added.isEmpty && lowestRevision == .zero
        }
    }

    struct Replay: Hashable, Sendable {
        let session: SessionID
        let log: LogReplay
    }

    var profiles: [Profile] = []
    var ended: [SessionID] = []
    var started: [RoomSession] = []
    var sessions: [Session] = []
    var conflicts: [Conflict] = []
    var settled: [Conflict.ID] = []
    /// Takes the place of both if they would be too large.
    var conflictList: ConflictList?
    var unlisted: UInt32 = 0
    var replays: [Replay] = []
    /// Sorted by session.
    var tables: [PagedTable] = []

    var isEmpty: Bool {
        profiles.isEmpty && ended.isEmpty && started.isEmpty && sessions.isEmpty
            && conflicts.isEmpty
            && settled.isEmpty && unlisted == 0 && replays.isEmpty && tables.isEmpty
            && conflictList == nil
    }

    private var pages: [any Page] { tables.flatMap(\.values.pages) + (conflictList?.pages ?? []) }
}

extension RoomPatch {
    private static let version: UInt8 = 3
    private static let pagedVersion: UInt8 = 4

    /// Returns the bytes for the merge entry, and all pages that they name.
    func encoded(_ paging: Paging) -> (bytes: [UInt8], pages: [any Page]) {
        guard !isEmpty else { return ([], []) }
        let pages: [any Page] = pages
        let body: [UInt8] = body(naming: pages)
        guard body.count > paging.bulkBytes / 2 else { return (body, pages) }
        let parts: [ValuePage] = PatchPages.cut(body, paging)
        var writer: ByteWriter = ByteWriter()
        writer.write(Self.pagedVersion)
        writer.write(digestsOf: parts)
        return (writer.bytes, pages + parts)
    }

    private func body(naming pages: [any Page]) -> [UInt8] {
        var writer = ByteWriter(capacity: 256)
        writer.write(Self.version)
        writer.write(digestsOf: pages)
        PagedTable.encode(tables, into: &writer)
        writer.write(flag: conflictList != nil)
        conflictList?.encodeReferences(into: &writer)
        writer.writeCount(profiles.count)
        for shown in profiles {
            writer.write(shown.process)
            shown.profile.write(to: &writer)
        }
        writer.writeCount(ended.count)
        for session in ended { writer.write(session) }
        writer.writeCount(started.count)
        for session in started { session.write(to: &writer) }
        writer.writeCount(sessions.count)
        for session in sessions { session.write(to: &writer) }
        writer.writeCount(conflicts.count)
        for conflict in conflicts { conflict.write(to: &writer) }
        writer.writeCount(settled.count)
        for id in settled { id.write(to: &writer) }
        writer.write(unlisted)
        if !replays.isEmpty { writer.writeCount(replays.count) }
        for replay in replays {
            writer.write(replay.session)
            replay.log.encode(into: &writer)
        }
        return writer.bytes
    }

    /// The patch with these bytes for a room that has staged its pages; no bytes are an empty one.
    init(decoding bytes: [UInt8], for room: RoomState) throws(WireError) {
        guard !bytes.isEmpty else { return }
        var known: PageSet?
        func lookUp(_ digests: [Digest]) -> [any Page]? {
            guard !digests.isEmpty else { return [] }
            known = known ?? PageSet(room.pagesForMerge)
            return known?.lookUp(digests)
        }
        var body: [UInt8] = bytes
        if bytes[0] == Self.pagedVersion {
            var reader: ByteReader = ByteReader(bytes.raw.extracting(1..<bytes.count))
            body = try PatchPages.join(reader.readPages(lookUp))
            try reader.finish()
        }
        try read(body, for: room, pages: lookUp)
    }

    private mutating func read(
        _ bytes: [UInt8],
        for room: RoomState,
        pages lookUp: PageLookup
    ) throws(WireError) {
        var reader = ByteReader(bytes.raw)
        let version: UInt8 = try reader.read()
        let isCurrent: Bool = version == Self.version
        guard isCurrent || (1...2).contains(version), isCurrent == room.rules.mergesLosslessly
        else { throw .unknownType(version, at: 0) }
        var pages: ArraySlice<ValuePage> =
            isCurrent ? try reader.readPages(lookUp) : ArraySlice(room.staged.pages)
        if version > 1 { tables = try PagedTable.readList(&reader, pages: &pages) }
        if isCurrent, try reader.readFlag() {
            conflictList = try ConflictList(readingReferences: &reader, to: &pages)
        }
        for _ in 0..<(try reader.readCount(limit: SessionLimits.members)) {
            profiles.append(
                Profile(
                    process: try reader.readProcess(),
                    profile: try reader.readKnownProfile()
                )
            )
        }
        for _ in 0..<(try reader.readCount(limit: Limits.sessions)) {
            ended.append(try reader.read())
        }
        for _ in 0..<(try reader.readCount(limit: Limits.sessions)) {
            started.append(try RoomSession(reading: &reader, limits: room.limits, room.paging))
        }
        for _ in 0..<(try reader.readCount(limit: Limits.sessions)) {
            sessions.append(
                try Session(reading: &reader, hasRevisions: isCurrent, limits: room.limits)
            )
        }
        for _ in 0..<(try reader.readCount(limit: reader.remaining)) {
            conflicts.append(try Conflict(reading: &reader))
        }
        for _ in 0..<(try reader.readCount(limit: reader.remaining)) {
            settled.append(try Conflict.ID(reading: &reader))
        }
        unlisted = try reader.read()
        if reader.remaining > 0 {
            for _ in 0..<(try reader.readCount(limit: Limits.sessions)) {
                replays.append(
                    Replay(session: try reader.read(), log: try LogReplay(reading: &reader))
                )
            }
            guard !replays.isEmpty else { throw .invalid(at: reader.offset) }
        }
        try reader.finish()
    }
}

extension RoomPatch.Session {
    fileprivate func write(to writer: inout ByteWriter) {
        writer.write(id)
        writer.writeCount(left.count)
        for leaving in left {
            writer.write(leaving.participant)
            writer.write(flag: leaving.isRemoval)
        }
        writer.writeCount(joined.count)
        for joining in joined {
            writer.write(joining.participant)
            writer.write(joining.process)
        }
        writer.writeCount(bans.count)
        for ban in bans { writer.write(ban) }
        writer.writeCount(kicked.count)
        for participant in kicked { writer.write(participant) }
        writer.writeCount(values.count)
        for value in values {
            writer.writeString(value.key)
            writer.write(flag: value.content != nil, ordinal: value.ordinal)
            guard let content = value.content else { continue }
            writer.write(content)
            writer.write(value.author)
            writer.write(value.version)
        }
        writer.writeCount(removed.count)
        for attachment in removed { writer.write(attachment) }
        writer.writeCount(added.count)
        for record in added { writer.write(record) }
        writer.write(lowestRevision)
    }

    @_lifetime(reader: copy reader)
    fileprivate init(
        reading reader: inout ByteReader,
        hasRevisions: Bool,
        limits: StateLimits
    ) throws(WireError) {
        self.init(id: try reader.read())
        for _ in 0..<(try reader.readCount(limit: Limits.participants)) {
            left.append(
                .init(participant: try reader.read(), isRemoval: try reader.readFlag())
            )
        }
        for _ in 0..<(try reader.readCount(limit: Limits.participants)) {
            joined.append(
                .init(participant: try reader.read(), process: try reader.readProcess())
            )
        }
        for _ in 0..<(try reader.readCount(limit: SessionLimits.bans)) {
            bans.append(try reader.read())
        }
        for _ in 0..<(try reader.readCount(limit: SessionLimits.kicked)) {
            kicked.append(try reader.read())
        }
        for _ in 0..<(try reader.readCount(limit: 2 * limits.keys)) {
            let key = try reader.readString(limit: Limits.keyBytes)
            let (isPresent, ordinal): (Bool, UInt8) = try reader.readFlagAndOrdinal()
            guard isPresent else {
                values.append(.init(key: key, content: nil, author: .zero))
                continue
            }
            values.append(
                .init(
                    key: key,
                    content: try reader.readContent(),
                    author: try reader.read(),
                    version: hasRevisions ? try reader.readPosition() : .zero,
                    ordinal: ordinal
                )
            )
        }
        for _ in 0..<(try reader.readCount(limit: SessionLimits.journalEntries)) {
            removed.append(try reader.read())
        }
        for _ in 0..<(try reader.readCount(limit: SessionLimits.journalEntries)) {
            added.append(try reader.readJournalRecord())
        }
        if hasRevisions { lowestRevision = try reader.readPosition() }
    }
}
