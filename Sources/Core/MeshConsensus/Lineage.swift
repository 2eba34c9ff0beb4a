import MeshWire

/// One view of a history, as merges compare them.
///
/// A history is the views that a branch went through and those of the branches that it took in.
struct LineageView: Hashable, Sendable {
    var epoch: Epoch
    /// The view entry's index and its hash.
    var index: UInt64
    var hash: Digest
    /// The last entry of the view that this history contains; `.max` while the view goes on.
    var until: UInt64
    var parents: [Epoch]
    var tags: [UInt64]
    /// Whether the history went through the view, and did not take it in by a merge.
    ///
    /// Older formats do not say, and read as `false`.
    var isOwn: Bool = false
}

extension LineageView: WireValue {
    /// The bit of the encoded index that holds ``isOwn``; no index is that high.
    private static let ownBit: UInt64 = 1 << 63

    /// Creates the record of a view that starts with `entry`, and has not ended.
    init(_ view: View, entry: Entry) {
        (epoch, index, hash, until) = (view.epoch, entry.position.index, entry.hash, .max)
        (parents, tags, isOwn) = (view.parents, view.tags, true)
    }

    func encode(into writer: inout ByteWriter) {
        writer.put(epoch, index | (isOwn ? Self.ownBit : 0), hash, until, parents, tags)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (epoch, index, hash, until) = try (
            reader.take(), reader.take(), reader.take(), reader.take()
        )
        parents = try reader.take(atMost: ConsensusLimits.parents)
        tags = try reader.take(atMost: Limits.members)
        (isOwn, index) = (index & Self.ownBit != 0, index & ~Self.ownBit)
    }
}

/// Where two histories part.
enum Fork: Hashable, Sendable {
    /// Behind this entry.
    case at(Position)
    /// Before their first entries: they share the genesis alone.
    case genesis
    /// Where no single state is known that both contain once: too long ago, or after two branches were
    /// taken in crosswise.
    case unknown

    var position: Position {
        if case .at(let position) = self { position } else { .zero }
    }

    /// The fork that the listed views show; ``BranchMemory`` tells whether forgotten ones cast doubt on it.
    init(_ left: Lineage, _ right: Lineage) {
        let common = left.common(with: right)
        guard let newest = common.max(by: { $0.epoch < $1.epoch }) else {
            // Histories that share any view share a first one, which a complete history still lists.
            let isDisjoint: Bool =
                !left.views.contains { right.mayHaveForgotten($0.epoch) } && left.isComplete
                || !right.views.contains { left.mayHaveForgotten($0.epoch) } && right.isComplete
            self = isDisjoint ? .genesis : .unknown
            return
        }
        // All that is common must lie on the newest one's own past, or else what both took in by
        // different ways would count twice.
        let past = left.past(of: [newest.epoch]).union(right.past(of: [newest.epoch]))
        guard common.allSatisfy({ past.contains($0.epoch) }) else {
            self = .unknown
            return
        }
        let index = min(left.until(newest.epoch) ?? 0, right.until(newest.epoch) ?? 0)
        self = .at(Position(epoch: newest.epoch, index: index))
    }
}

/// The views of a history, oldest first, and where its log ends.
struct Lineage: Hashable, Sendable {
    var views: [LineageView]
    var head: UInt64

    /// The views that both histories contain.
    func common(with other: Lineage) -> [LineageView] {
        views.filter { view in
            other.views.contains {
                $0.epoch == view.epoch && $0.index == view.index && $0.hash == view.hash
            }
        }
    }

    /// The newest view that both contain; the same for both, whichever asks.
    func newestCommon(with other: Lineage) -> LineageView? {
        common(with: other).max { $0.epoch < $1.epoch }
    }

    /// The last entry of a view that the history contains.
    ///
    /// A view that came with a merge keeps the indexes of its own branch, which can exceed `head`.
    func until(_ epoch: Epoch) -> UInt64? {
        views.last { $0.epoch == epoch }.map { $0.until == .max ? head : $0.until }
    }

    /// Whether the history contains an entry.
    func covers(_ position: Position) -> Bool {
        until(position.epoch).map { position.index <= $0 } ?? false
    }

    /// Returns the parents of a view, or none if the history does not list it.
    func parents(of epoch: Epoch) -> [Epoch] { views.last { $0.epoch == epoch }?.parents ?? [] }

    /// The views and all they descend from, as far as they are on record.
    func past(of epochs: [Epoch]) -> Set<Epoch> {
        var past: Set<Epoch> = Set(epochs)
        var open = epochs
        while let next = open.popLast() {
            for parent in parents(of: next) where past.insert(parent).inserted {
                open.append(parent)
            }
        }
        return past
    }
}
