import MeshWire

/// Everything the log drives: equal on all processes that applied the same entries.
///
/// A value; copies are the checkpoints a losing branch goes back to.
struct Replica: Sendable {
    var machine: any StateMachine
    var origins = Origins()
    /// Empty, except while a log of an earlier version is replayed.
    var unconfirmed: [Unconfirmed] = []
    var view: View?
    /// The views of the history, oldest first; those of branches that were taken in among them.
    var lineage: [LineageView] = []
    /// Tags of processes that left for good, ascending.
    var tombstones: [UInt64] = []
    /// Members lost without leaving, ascending.
    var estranged: [ProcessID] = []
    var absences: Absences = Absences()
    var applied: Position
    var appliedHash: Digest
    var primary: PrimaryMark = PrimaryMark()

    init(machine: any StateMachine, genesis: Digest) {
        self.machine = machine
        applied = .zero
        appliedHash = genesis
    }

    func isBuried(_ tag: UInt64) -> Bool {
        let place: Int = tombstones.partitionPoint { $0 >= tag }
        return place < tombstones.count && tombstones[place] == tag
    }

    /// Whether a view entry loses members that did not leave.
    func losesMembers(_ next: View) -> Bool {
        guard let view else { return false }
        return view.members.contains {
            !next.contains($0.process) && !next.departed.contains($0.process)
        }
    }

    /// Applies the next committed entry; answers with the result of a command that had its effect.
    mutating func apply(
        _ entry: Entry,
        within limits: RetentionLimits = .standard,
        verify: (Command) -> Bool
    ) -> Effect {
        defer {
            applied = entry.position
            appliedHash = entry.hash
            if let view { primary.advance(to: entry.position, in: view) }
        }
        switch entry.body {
        case .noop: return confirmFormer(at: entry.position)
        case .page:
            if let page = entry.page(of: machine) { machine.stage(page, at: entry.position) }
            return .none
        case .merge(let record):
            merge(record, at: entry.position, limits)
            return .merge(record)
        case .view(let view):
            install(view, entry, limits)
            return .view(view)
        case .command(let command):
            // A command that is known, or whose origin left, changes nothing.
            guard answer(to: CommandKey(command)) == .unknown,
                let member = view?.member(origin: command.origin), !isBuried(member.process.tag)
            else { return .none }
            guard entry.isVerified || verify(command) else {
                origins.note(
                    .init(sequence: command.sequence, position: entry.position, result: []),
                    of: command
                )
                return .badSignature(command)
            }
            if deferFormer(command, tag: member.process.tag, at: entry.position) { return .none }
            return .command(command, perform(command, at: entry.position))
        }
    }

    /// The effect of a genuine command; answers with its result.
    mutating func perform(_ command: Command, at position: Position) -> [UInt8] {
        let result = Array(machine.apply(command, at: position).prefix(ConsensusLimits.resultBytes))
        var outcome: Origins.Outcome = .init(
            sequence: command.sequence,
            position: position,
            result: result
        )
        outcome.requiresPrimary = command.requiresPrimary && view?.rules ?? .initial >= .finalWrites
        origins.note(outcome, of: command)
        return result
    }

    enum Effect: Sendable {
        case none
        case view(View)
        case merge(MergeRecord)
        case command(Command, [UInt8])
        case badSignature(Command)
    }

    private mutating func install(_ next: View, _ entry: Entry, _ limits: RetentionLimits) {
        bury(next.departed.map(\.tag), limits)
        for process in next.departed { origins.remove(Origin(process)) }
        let old = view
        let lost = (old?.members ?? []).map(\.process).filter {
            !next.contains($0) && !estranged.contains($0)
        }
        view = next
        dropFormer(known: origins)
        estranged = (estranged + lost).filter { !next.departed.contains($0) }
        settleEstranged(limits)
        if let old, let place = lineage.lastIndex(where: { $0.epoch == old.epoch }) {
            lineage[place].until = entry.position.index - 1
        }
        lineage.append(LineageView(next, entry: entry))
        // The absences that this view ends still count, because a merge entry may follow it.
        let earlier: [Absences.Record] = absences.records
        absences.update(from: old, to: next, limit: limits.absences)
        lineage = lineage.trimmed(toNewest: limits.views, keeping: earlier + absences.records)
        origins.trimAbsent(next, to: limits.absentOrigins)
        machine.install(next, departed: next.departed, at: entry.position)
    }

    /// Keeps those who may come back.
    private mutating func settleEstranged(_ limits: RetentionLimits) {
        estranged = estranged.filter { process in
            !(view?.contains(process) ?? false) && !isBuried(process.tag)
        }.sorted().suffix(limits.lostProcesses)
    }

    private mutating func bury(_ tags: [UInt64], _ limits: RetentionLimits) {
        let new = tags.filter { !isBuried($0) }
        guard !new.isEmpty else { return }
        // Each new tag displaces the next higher one. Tags are hashes, so the recent ones mostly stay.
        for tag in new where tombstones.count + new.count > limits.tombstones && !tombstones.isEmpty
        {
            tombstones.remove(at: tombstones.partitionPoint { $0 > tag } % tombstones.count)
        }
        tombstones = (tombstones + new).sorted().suffix(limits.tombstones)
    }

    /// Takes a losing branch in: its views, its dead, what its commands did.
    private mutating func merge(
        _ record: MergeRecord,
        at position: Position,
        _ limits: RetentionLimits
    ) {
        for var view in record.views {
            if let place = lineage.lastIndex(where: { $0.epoch == view.epoch }) {
                lineage[place].until = max(lineage[place].until, view.until)
            } else {
                view.isOwn = false
                // Before the view that took it in.
                lineage.insert(view, at: max(lineage.count - 1, 0))
            }
        }
        let history: Lineage = Lineage(views: lineage, head: position.index)
        absences.merge(record.absences, in: history, unlessIn: view, limit: limits.absences)
        lineage = lineage.trimmed(toNewest: limits.views, keeping: absences.records)
        bury(record.buried.filter { tag in view?.member(tag: tag) == nil }, limits)
        let lost = record.estranged.filter { !estranged.contains($0) }
        estranged += lost
        settleEstranged(limits)
        let known = origins
        for theirs in record.origins { origins.merge(theirs) }
        dropFormer(known: known)
        if let view { origins.trimAbsent(view, to: limits.absentOrigins) }
        machine.merge(record.patch, buried: record.buried, at: position)
    }
}

/// The canonical bytes of a replica: what a snapshot carries and what two replicas compare.
///
/// version u8 (1) · genesis 32 · applied 24 · hash 32 · primaryEnd 24 · view · lineage · tombstones ·
/// estranged · origins · unconfirmed · machine as a blob of u32 length · absences, if any.
/// In version 2, a blob of extensions follows the first byte. In version 3, the two positions of an adoption
/// follow `primaryEnd`.
extension Replica {
    func snapshot(genesis: Digest) -> [UInt8] {
        var writer = ByteWriter(capacity: 4096)
        let isAdopted: Bool = primary.adoption != .zero
        writer.put(UInt8(isAdopted ? 3 : 1), genesis, applied, appliedHash, primary.elected)
        if isAdopted { writer.put(primary.adoption, primary.adopted) }
        writer.put(view, lineage)
        writer.put(tombstones, estranged, origins.records, unconfirmed)
        let state = machine.snapshot()
        writer.write(UInt32(state.count))
        writer.write(state)
        absences.append(to: &writer)
        return writer.bytes
    }

    /// Restores a replica on a pristine machine; throws unless every byte is as it should be.
    init(
        restoring bytes: [UInt8],
        machine: any StateMachine,
        genesis: Digest,
        pages: PageLookup = PageSet().lookUp
    ) throws(WireError) {
        var reader = ByteReader(bytes.raw)
        let version: UInt8 = try reader.read()
        guard (1...3).contains(version) else { throw .unknownType(version, at: 0) }
        if version == 2 { try reader.skipExtensions() }
        let named: Digest = try reader.read()
        guard named == genesis else { throw .invalid(at: 1) }
        self.init(machine: machine, genesis: genesis)
        (applied, appliedHash) = try (reader.take(), reader.take())
        primary = try version == 3 ? reader.take() : PrimaryMark(elected: reader.take())
        guard version != 3 || primary.adoption != .zero else { throw .invalid(at: reader.offset) }
        view = try reader.take()
        lineage = try reader.take(atMost: ConsensusLimits.lineage)
        tombstones = try reader.take(atMost: ConsensusLimits.tombstones, where: <)
        estranged = try reader.take(atMost: ConsensusLimits.estranged)
        origins = try Origins(reading: &reader)
        unconfirmed = try reader.take(atMost: ConsensusLimits.unconfirmed)
        let length: UInt32 = try reader.read()
        guard length <= UInt32(ConsensusLimits.snapshotBytes) else {
            throw .overLimit(UInt64(length), at: reader.offset)
        }
        let state = try reader.readSpan(Int(length))
        try self.machine.restore(from: state, pages: pages)
        absences = try Absences(endOf: &reader)
        try reader.finish()
    }
}
