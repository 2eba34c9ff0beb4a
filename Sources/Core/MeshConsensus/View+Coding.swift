import MeshWire

// A view, little-endian: epoch 16 · start epoch and index 24 · startHash 32 · flags u8 (1 primary,
// 2 forced, 4 servers, 8 ranks, 16 rules, 32 third vote) · members: count, then process 48, ability u8,
// joined 24 each · departed: count, processes · parents: count, epochs · required: count, then epoch 16,
// flags u8 (1 committed, 2 forced, 4 durable, 8 servers), tags each · with flag 4, absent servers: count,
// voters · with flag 8, ranks: count, then voter u64, joined 24 each · with flag 32 and no durable member,
// the third voter u64 · with flag 16, the rules' version u8.
// A process: NodeID 32 · incarnation u64 · tag u64.

extension ProcessID: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(nodeID, incarnation, tag) }

    init(reading reader: inout ByteReader) throws(WireError) {
        try self.init(nodeID: reader.take(), incarnation: reader.take(), tag: reader.take())
    }
}

extension Member: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(process, ability, joined) }

    init(reading reader: inout ByteReader) throws(WireError) {
        try self.init(process: reader.take(), ability: reader.take(), joined: reader.take())
    }

    /// Reads members, and throws unless they are in rank order and their tags differ.
    static func readList(_ reader: inout ByteReader) throws(WireError) -> [Member] {
        let start: Int = reader.offset
        let members: [Member] = try reader.take(atMost: Limits.members, where: outranks)
        guard Set(members.map(\.process.tag)).count == members.count else {
            throw .invalid(at: start)
        }
        return members
    }
}

extension PrimaryConfiguration: WireValue {
    func encode(into writer: inout ByteWriter) {
        let flags: UInt8 =
            (isCommitted ? 1 : 0) | (isForced ? 2 : 0) | (isDurable ? 4 : 0) | (hasServers ? 8 : 0)
        writer.put(epoch, flags, tags)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        let (epoch, flags): (Epoch, UInt8) = try (reader.take(), reader.takeFlags(15))
        (self.epoch, tags) = (epoch, try reader.take(atMost: Limits.members))
        (isCommitted, isForced, isDurable) = (flags & 1 != 0, flags & 2 != 0, flags & 4 != 0)
        hasServers = flags & 8 != 0
    }
}

extension Reservations.Rank: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(voter, joined) }

    init(reading reader: inout ByteReader) throws(WireError) {
        try self.init(voter: reader.take(), joined: reader.take())
    }
}

extension Reservations {
    /// The flags of a view that say which parts follow, and whether a third vote is kept.
    fileprivate var flags: UInt8 {
        (absentServers == nil ? 0 : 4) | (ranks.isEmpty ? 0 : 8) | (thirdVote == nil ? 0 : 32)
    }

    fileprivate func encode(into writer: inout ByteWriter, isDurable: Bool) {
        if let absentServers { writer.put(absentServers) }
        if !ranks.isEmpty { writer.put(ranks) }
        if let thirdVote, !isDurable { writer.put(thirdVote) }
    }

    /// Throws unless the voters among `members` can commit without the absent ones.
    fileprivate init(
        reading reader: inout ByteReader,
        flags: UInt8,
        members: [Member]
    ) throws(WireError) {
        if flags & 4 != 0 {
            let present: Int = members.count(where: \.isServer)
            guard present > 0, flags & 1 != 0 else { throw .invalid(at: reader.offset) }
            let absent: [UInt64] = try reader.take(atMost: min(present, Limits.members - present))
            absentServers = absent
        }
        if flags & 8 != 0 {
            ranks = try reader.take(atMost: Limits.members)
            guard !ranks.isEmpty else { throw .invalid(at: reader.offset) }
        }
        guard flags & 32 != 0 else { return }
        var lost: UInt64?
        if !members.contains(where: \.process.isDurable) { lost = try reader.take() as UInt64 }
        keepThirdVote(beside: members, lostProcess: lost)
        guard flags & 1 != 0, thirdVote != nil, !members.contains(where: { $0.process.tag == lost })
        else { throw .invalid(at: reader.offset) }
    }
}

extension View: WireValue {
    func encode(into writer: inout ByteWriter) {
        let hasRules: Bool = rules > .initial
        let flags: UInt8 =
            (primary ? 1 : 0) | (forced ? 2 : 0) | reservations.flags | (hasRules ? 16 : 0)
        writer.put(epoch, start, startHash, flags, members, departed, parents, required)
        reservations.encode(into: &writer, isDurable: isDurable)
        if hasRules { writer.put(rules) }
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        let (epoch, start): (Epoch, Position) = try (reader.take(), reader.take())
        let (startHash, flags): (Digest, UInt8) = try (reader.take(), reader.takeFlags(63))
        let members: [Member] = try Member.readList(&reader)
        guard start.epoch == epoch, !members.isEmpty else { throw .invalid(at: reader.offset) }
        try self.init(
            epoch: epoch,
            members: members,
            departed: reader.take(atMost: Limits.members * 2),
            parents: reader.take(atMost: ConsensusLimits.parents),
            required: reader.take(atMost: ConsensusLimits.requiredConfigurations),
            reservations: Reservations(reading: &reader, flags: flags, members: members),
            start: start,
            startHash: startHash,
            primary: flags & 1 != 0,
            forced: flags & 2 != 0,
            rules: flags & 16 != 0 ? reader.take() : .initial
        )
    }
}

/// Bounds of what this module keeps and accepts.
package enum ConsensusLimits {
    /// Commands of a lost branch whose second result is awaited.
    package static let disputed = 1024
    /// Configurations that a process requires: one of each proposer, at most, and the committed one.
    package static let requiredConfigurations = 64
    /// Branches that meet in one view.
    package static let parents = 64
    /// Entries of one message.
    package static let entriesPerMessage = 1024
    /// Bytes of entries in one message over the reliable lane.
    package static let entriesBytes = 64 << 10
    /// Bytes of one entry: a merge entry, which carries what the state machine takes over.
    package static let entryBytes = 15 << 20
    /// Bytes of a merge entry's part for the state machine.
    package static let mergeBytes = 10 << 20
    /// Commands of a losing branch whose fate a merge entry tells.
    package static let mergedCommands = RetentionLimits.standard.mergedCommands
    /// Bytes of results that a losing branch hands over.
    package static let mergedResultBytes = 3 << 20
    /// Views of the lineage that are kept; each may keep the view from which its branch set out.
    package static let lineage = 2 * (RetentionLimits.standard.views + absenceViews + parents)
    /// Views of the lineage that a merge offer tells.
    package static let offeredLineage = RetentionLimits.standard.offeredViews + absenceViews
    /// Views that both of these keep for absent nodes.
    private static let absenceViews: Int =
        RetentionLimits.standard.absences * [LineageView].viewsPerAbsence
    /// Tags of processes that left or were removed.
    package static let tombstones = RetentionLimits.standard.tombstones
    /// Processes lost without leaving.
    package static let estranged = RetentionLimits.standard.lostProcesses
    /// Results kept for each origin.
    package static let results = 256
    /// Bytes of a result.
    package static let resultBytes = 1024
    /// Origins kept whose process is no member.
    package static let absentOrigins = RetentionLimits.standard.absentOrigins
    /// Origins of a room: its members' and the absent.
    package static let origins = absentOrigins + Limits.members
    /// Commands of this process that wait for an answer.
    package static let pending = 256
    /// Committed commands that wait for a primary leader to confirm them.
    package static let unconfirmed = 64
    /// Reads of this process that wait.
    package static let reads = 256
    /// Sequenced commands that the leader has not committed.
    package static let uncommitted = 1024
    /// Answers that the leader owes.
    package static let waiters = 4096
    /// Processes that are known at once.
    package static let links = 256
    /// Processes that learn at once.
    package static let learners = 64
    /// Bytes of a snapshot that is accepted.
    package static let snapshotBytes = 16 << 20
    /// Bytes of the pages that a snapshot or a branch may name.
    package static let pagedBytes: Int = 1 << 30
    /// Pages of one request, which fits into a datagram.
    package static let pagesPerRequest: Int = 32
    /// Heads named in a JOIN.
    package static let heads = 12
    /// Signed heads checked in a second: each member's accusation brings two, and the room has room for
    /// twice as many.
    package static let headsChecked = 4 * Limits.members
    /// Bytes of a message that goes through a helper: a message of entries with its header.
    package static let relayedBytes = entriesBytes + 1024
    /// What a helper carries for one origin in a second; a message counts once, and once more for each
    /// whole kibibyte.
    ///
    /// A leader sends a member some 30, in full work some hundred.
    package static let relaysCarried = 1024
    /// What is taken from one helper in a second, counted alike; a check of a signature costs 40 µs.
    package static let relaysReceived = 4096
    /// How far above the promised counter a counter may lie.
    package static let counterLeap: UInt64 = 1 << 32
}
