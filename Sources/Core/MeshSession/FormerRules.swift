// How the log entries and states that earlier versions have stored are read. No live room follows these
// rules: its first view names the current ones. Version 0 is that of Huddle 1.0 and before, version 1
// that of Huddle 1.1, and versions 2 and 3 those of the storage formats 12 and 13.

package import MeshConsensus
import MeshWire

extension RulesVersion {
    var limits: StateLimits { self > .initial ? .standard : Self.initialLimits }
    /// Whether a snapshot may refer to pages of values instead of containing the values.
    var pagesValues: Bool { self > .initial }
    /// Whether an arbiter's answer must say on which log it was decided.
    var checksDecisions: Bool { self > .initial }
    /// Whether its log alone keeps a stored session from ending with its last participant.
    var keepsLogs: Bool { self > .initial }
    /// Whether absent participants and temporary members can be dropped by others than the leader's expiry.
    var dropsAbsentEarly: Bool { self > .initial }

    /// Whether a session has a ``WriteHistory``, and its values outlast writers that have no disk.
    var tracksWrites: Bool { self >= .finalWrites }

    /// Whether conflicts are paged and unbounded, and no merge ends a session that has data.
    var mergesLosslessly: Bool { self >= .losslessMerges }
    /// Whether each session can have an import under way.
    var importsSessionsApart: Bool { self >= .losslessMerges }
    /// The cost of a state machine's backlog beyond which the application of a merge dropped commands.
    var mergedBacklogBytes: Int? { mergesLosslessly ? nil : 3 << 20 }

    /// Whether a host keeps its role when a participant returns.
    var keepsHosts: Bool { self >= .lastingHosts }
    var sessionLimit: Int { self >= .lastingHosts ? Limits.sessions : 16 }

    private static let initialLimits: StateLimits = StateLimits(
        keys: 1024,
        sessionBytes: 1 << 20,
        roomBytes: SessionLimits.stateBytes,
        reservedKeys: 0,
        reservedBytes: 0
    )

    /// Starts a state or a patch that names its rules; no format of either has this number.
    private static let marker: UInt8 = 0xfe

    /// The bytes that precede a state of this version.
    var prefix: [UInt8] { self == .initial ? [] : [Self.marker, number] }

    /// Reads the ``prefix``.
    init(prefixOf bytes: RawSpan) {
        var reader: ByteReader = ByteReader(bytes)
        let isMarked: Bool = (try? reader.read(UInt8.self)) == Self.marker
        self.init(number: isMarked ? (try? reader.read(UInt8.self)) ?? 0 : 0)
    }
}

extension RoomState {
    /// The command with which a leader of Huddle 1.1 began version 1: `version u8 · its view's epoch 16`.
    private static let transitionType: UInt16 = 0x04

    /// Applies the following entries by these rules, unless the state has later ones.
    package mutating func adopt(_ next: RulesVersion) {
        guard next > rules else { return }
        for index in sessions.indices {
            // Until now, the pages depended on whether a replica had restored a snapshot.
            if !rules.pagesValues {
                sessions[index].values = ValueTable(sessions[index].values.entries, paging)
            }
            if rules.number < 2, next.number >= 2 { widenStandingSession(at: index) }
            // Any earlier write may be one that another side lacks.
            if next.tracksWrites, !rules.tracksWrites, let position {
                sessions[index].writes.record(isFinal: false, mayDelete: true, at: position)
            }
            events.append(.sessionChanged(sessions[index].id))
        }
        if next.mergesLosslessly, !rules.mergesLosslessly {
            // As above, the pages depended on it.
            let listed: [Conflict] = conflicts.conflicts
            conflicts.groups = []
            conflicts.add(listed, paging)
            staged = StagedPages()
        }
        rules = next
    }

    /// Returns the result of a stored command that today's rules would not read alike, or else `nil`.
    mutating func replayFormer(_ record: Command, at position: Position) -> CommandResult? {
        assert(rules < .current)
        // The high byte of a type was the version that introduced it.
        guard record.type >> 8 <= rules.number else { return .refused(.malformed) }
        guard record.type == Self.transitionType else { return nil }
        var reader: ByteReader = ByteReader(record.payload.raw)
        guard (try? reader.read(UInt8.self)) == 1, let view = try? reader.readEpoch() else {
            return .refused(.malformed)
        }
        guard let member = memberIndex(record.origin), members[member].process.tag == leader,
            position.epoch == view
        else { return .refused(.notLeader) }
        adopt(RulesVersion(number: 1))
        return .done
    }

    /// Returns a patch without the prefix by which a merge of Huddle 1.1 took over the loser's rules.
    mutating func replayFormer(patch: [UInt8]) -> [UInt8] {
        assert(rules < .current)
        let losers: RulesVersion = RulesVersion(prefixOf: patch.raw)
        adopt(min(losers, .current))
        return Array(patch.dropFirst(losers.prefix.count))
    }

    /// Reads the conflicts that a snapshot of earlier rules has inline.
    @_lifetime(reader: copy reader)
    mutating func readFormerConflicts(_ reader: inout ByteReader) throws(WireError) {
        var listed: [Conflict] = []
        for _ in 0..<(try reader.readCount(limit: rules.mergesLosslessly ? 0 : 1024)) {
            let next: Conflict = try Conflict(reading: &reader)
            guard listed.last.map({ $0.id < next.id }) ?? true else {
                throw .invalid(at: reader.offset)
            }
            listed.append(next)
        }
        conflicts.add(listed, paging)
    }

    /// Lists the conflicts of a stored merge, within 1,024 keys, 256 sides for each, and 1 MiB.
    mutating func replayFormer(conflicts added: [Conflict], unlisted: UInt32) {
        var byteCount: Int = conflicts.conflicts.reduce(0) { $0 + $1.byteCount }
        var dropped: Int = Int(unlisted)
        for conflict in added {
            let old: Conflict? = conflicts[conflict.id]
            let lost: [Conflict.Side] = (old?.lost ?? []) + conflict.lost
            var new: Conflict = conflict
            new.ancestor = old?.ancestor ?? new.ancestor
            new.lost = lost.suffix(256)
            let total: Int = byteCount - (old?.byteCount ?? 0) + new.byteCount
            guard old != nil || conflicts.count < 1024, total <= 1 << 20 else {
                dropped += conflict.lost.count
                continue
            }
            dropped += lost.count - new.lost.count
            byteCount = total
            conflicts.remove([new.id], paging)
            conflicts.add([new], paging)
        }
        conflicts.unlisted = UInt32(clamping: Int(conflicts.unlisted) + dropped)
    }

    /// Gives every member a place in a standing session that Huddle 1.0 started with 33.
    private mutating func widenStandingSession(at index: Int) {
        let session: RoomSession = sessions[index]
        guard session.options == SessionOptions(), session.isStanding else { return }
        sessions[index].options.capacity = UInt8(Limits.members)
        events.append(.optionsChanged(session.id, sessions[index].options))
    }
}
