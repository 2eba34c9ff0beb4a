import MeshWire

/// The nodes that are out of the view and may return with a history of their own.
///
/// A history keeps the views around the start of each absence, so that a merge finds the fork however
/// many views have passed since.
struct Absences: Hashable, Sendable {
    struct Record: Hashable, Sendable {
        let node: NodeID
        /// The first view without the node.
        let since: Epoch
        /// Whether the node has a disk, and so keeps its history when its process ends.
        let isDurable: Bool
    }

    /// Sorted by node.
    private(set) var records: [Record] = []
    /// The counter up to which the history's account of its views is incomplete; zero if it is not.
    ///
    /// It rises when the record of a node with a disk is dropped, and when a merge brings back forgotten views.
    private(set) var forgottenThrough: UInt64 = 0

    /// Notes that what is on record up to the view with this counter may be incomplete.
    mutating func forget(through counter: UInt64) {
        forgottenThrough = max(forgottenThrough, counter)
    }

    /// Records the nodes that a new view loses, and forgets those that it lists.
    mutating func update(from old: View?, to next: View, limit: Int) {
        let lost: [Record] = (old?.members ?? []).map(\.process)
            .filter { $0.isDurable || !next.departed.contains($0) }
            .map { Record(node: $0.nodeID, since: next.epoch, isDurable: $0.isDurable) }
        add(lost, unlessIn: next, limit: limit)
    }

    /// Adds the absences of a merged branch; `history` has the views of both branches.
    ///
    /// Of two records of a node, the one with the higher epoch need not be the later one, because
    /// failed elections skip counters. If neither follows the other, one counts as forgotten.
    mutating func merge(_ other: Absences, in history: Lineage, unlessIn view: View?, limit: Int) {
        forget(through: other.forgottenThrough)
        var ancestors: [Epoch: Set<Epoch>] = [:]
        func follows(_ later: Record, _ earlier: Record) -> Bool {
            history.parents(of: later.since).allSatisfy { parent in
                let past: Set<Epoch> = ancestors[parent] ?? history.past(of: [parent])
                ancestors[parent] = past
                return past.isSuperset(of: history.parents(of: earlier.since))
            }
        }
        var added: [Record] = []
        for theirs in other.records {
            guard let index = records.firstIndex(where: { $0.node == theirs.node }) else {
                added.append(theirs)
                continue
            }
            let own: Record = records[index]
            guard own.since != theirs.since else { continue }
            let (low, high): (Record, Record) =
                own.since < theirs.since ? (own, theirs) : (theirs, own)
            if follows(high, low) {
                records[index] = high
            } else if follows(low, high) {
                records[index] = low
            } else {
                records[index] = high
                forget(through: low.since.counter)
            }
        }
        add(added, unlessIn: view, limit: limit)
    }

    /// Keeps the latest absence of each node; over the limit, those without disks and the oldest go first.
    mutating func add(_ others: [Record], unlessIn view: View?, limit: Int) {
        var known: Set<NodeID> = Set((view?.members ?? []).map(\.process.nodeID))
        let latest: [Record] = (records + others)
            .sorted { ($0.since, $0.node) > ($1.since, $1.node) }
            .filter { known.insert($0.node).inserted }
        let ranked: [Record] = latest.filter(\.isDurable) + latest.filter { !$0.isDurable }
        records = ranked.prefix(limit).sorted { $0.node < $1.node }
        for dropped in ranked.dropFirst(limit) where dropped.isDurable {
            forget(through: dropped.since.counter)
        }
    }
}

// The records end their snapshot, entry or message, and take no bytes if there are none. What earlier
// versions stored therefore reads as having none. A first record without a node holds `forgottenThrough`.
extension Absences {
    func append(to writer: inout ByteWriter) {
        let since: Epoch = Epoch(counter: forgottenThrough, proposer: 0)
        let mark: Record = Record(node: .zero, since: since, isDurable: false)
        let all: [Record] = forgottenThrough == 0 ? records : [mark] + records
        if !all.isEmpty { writer.put(all) }
    }

    init(endOf reader: inout ByteReader) throws(WireError) {
        guard reader.remaining > 0 else { return }
        let limit: Int = RetentionLimits.standard.absences + 1
        records = try reader.take(atMost: limit) { $0.node < $1.node || $0.isMark && !$1.isMark }
        guard let first = records.first else { throw .invalid(at: reader.offset) }
        if first.isMark { forgottenThrough = records.removeFirst().since.counter }
    }
}

extension Absences.Record: WireValue {
    /// Whether the record stands for `forgottenThrough`; no view has a proposer of zero.
    fileprivate var isMark: Bool {
        node == .zero && since.counter > 0 && since.proposer == 0 && !isDurable
    }

    func encode(into writer: inout ByteWriter) { writer.put(node, since, isDurable) }

    init(reading reader: inout ByteReader) throws(WireError) {
        (node, since, isDurable) = try (reader.take(), reader.take(), reader.take())
    }
}
