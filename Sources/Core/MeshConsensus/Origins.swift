import MeshWire

/// The replicated memory of what every origin's commands did, so that a retry never runs twice.
///
/// RIFL (Lee and others, 2015); `30-consensus.md` §8.
struct Origins: Hashable, Sendable {
    /// The result of one command.
    struct Outcome: Hashable, Sendable {
        var sequence: UInt64
        var position: Position
        var result: [UInt8]
        /// Whether the result holds only on the chain of primary views.
        var requiresPrimary: Bool = false
    }

    /// What is known of one origin.
    struct Record: Hashable, Sendable {
        var origin: Origin
        /// Results up to here are trimmed: the origin has its answers.
        var acknowledgedUpTo: UInt64 = 0
        /// Ascending by sequence.
        var outcomes: [Outcome] = []
        /// The last command's position; the oldest absent origins go first.
        var touched: Position = .zero
    }

    /// Ascending by origin.
    private(set) var records: [Record] = []

    /// What the room knows of a command.
    enum Answer: Hashable, Sendable {
        case unknown
        case done(Outcome)
        case expired
    }

    func answer(_ origin: Origin, _ sequence: UInt64) -> Answer {
        record(of: origin)?.answer(sequence) ?? .unknown
    }

    /// Returns the highest sequence number that has an outcome, or zero.
    func newestAnswered(of origin: Origin) -> UInt64 {
        record(of: origin)?.outcomes.last?.sequence ?? 0
    }

    /// Notes an outcome and trims what the command says is answered.
    mutating func note(_ outcome: Outcome, of command: Command) {
        let place = insert(command.origin)
        let known = records[place].acknowledgedUpTo
        let upTo = min(max(known, command.acknowledgedUpTo), command.sequence &- 1)
        records[place].acknowledgedUpTo = max(known, upTo)
        records[place].touched = outcome.position
        if upTo > known { records[place].outcomes.removeAll { $0.sequence <= upTo } }
        let index =
            records[place].outcomes.lastIndex { $0.sequence < outcome.sequence }.map { $0 + 1 } ?? 0
        records[place].outcomes.insert(outcome, at: index)
        if records[place].outcomes.count > ConsensusLimits.results {
            let trimmed = records[place].outcomes.removeFirst()
            records[place].acknowledgedUpTo = max(records[place].acknowledgedUpTo, trimmed.sequence)
        }
    }

    /// Forgets an origin that is gone for good.
    mutating func remove(_ origin: Origin) { records.removeAll { $0.origin == origin } }

    /// Keeps at most `limit` records of processes that `view` lacks.
    mutating func trimAbsent(_ view: View, to limit: Int) {
        var absent = records.filter { view.member(origin: $0.origin) == nil }
        guard absent.count > limit else { return }
        absent.sort { ($0.touched, $0.origin) < ($1.touched, $1.origin) }
        for record in absent.prefix(absent.count - limit) {
            remove(record.origin)
        }
    }

    private func lowerBound(_ origin: Origin) -> Int {
        records.partitionPoint { !($0.origin < origin) }
    }

    func record(of origin: Origin) -> Record? {
        let place = lowerBound(origin)
        return place < records.count && records[place].origin == origin ? records[place] : nil
    }

    private mutating func insert(_ origin: Origin) -> Int {
        let place = lowerBound(origin)
        if place == records.count || records[place].origin != origin {
            records.insert(Record(origin: origin), at: place)
        }
        return place
    }

    init() {}

    init(reading reader: inout ByteReader) throws(WireError) {
        records = try reader.take(atMost: ConsensusLimits.origins) { $0.origin < $1.origin }
    }
}

extension Origins {
    /// Takes over what another branch knows of an origin: the results that are missing here.
    ///
    /// What either branch knows to be answered is answered.
    mutating func merge(_ theirs: Record) {
        let place = insert(theirs.origin)
        var mine = records[place]
        mine.acknowledgedUpTo = max(mine.acknowledgedUpTo, theirs.acknowledgedUpTo)
        mine.touched = max(mine.touched, theirs.touched)
        for outcome in theirs.outcomes
        where !mine.outcomes.contains(where: { $0.sequence == outcome.sequence }) {
            mine.outcomes.append(outcome)
        }
        mine.outcomes.sort { $0.sequence < $1.sequence }
        let answered = mine.acknowledgedUpTo
        mine.outcomes.removeAll { $0.sequence <= answered }
        while mine.outcomes.count > ConsensusLimits.results {
            mine.acknowledgedUpTo = mine.outcomes.removeFirst().sequence
        }
        records[place] = mine
    }
}

extension Origins.Record: WireValue {
    /// What is known of a command of this origin.
    func answer(_ sequence: UInt64) -> Origins.Answer {
        if let outcome = outcomes.last(where: { $0.sequence == sequence }) {
            return .done(outcome)
        }
        return sequence <= acknowledgedUpTo ? .expired : .unknown
    }

    func encode(into writer: inout ByteWriter) {
        writer.put(origin.nodeID, origin.incarnation, acknowledgedUpTo, touched, outcomes)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        origin = try Origin(nodeID: reader.take(), incarnation: reader.take())
        (acknowledgedUpTo, touched) = try (reader.take(), reader.take())
        outcomes = try reader.take(atMost: ConsensusLimits.results) { $0.sequence < $1.sequence }
    }
}

extension Origins.Outcome: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(sequence, position, UInt8(requiresPrimary ? 2 : 0), result)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        sequence = try reader.take()
        position = try reader.take()
        // Earlier versions used the lowest bit, for processes that have ended since.
        requiresPrimary = try reader.takeFlags(3) & 2 != 0
        result = try reader.readBlob(limit: ConsensusLimits.resultBytes)
    }
}
