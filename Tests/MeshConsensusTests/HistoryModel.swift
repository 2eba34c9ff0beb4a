import MeshWire
import Synchronization

@testable import MeshConsensus

/// Splits and merges real logs without a network, and remembers every view that each one contains.
///
/// A step costs microseconds, so runs reach long chains of merges that simulations seldom do.
struct HistoryModel {
    /// A copy of a log, and the nodes that go on with it.
    private struct Side {
        var log: ReplicatedLog
        var nodes: [UInt64]
        /// The views that the log contains, whether it remembers them or not.
        var contained: Set<Epoch> = []
        /// Those of them that it went through.
        var own: Set<Epoch> = []
        /// The entries within views that its state contains.
        var entries: Set<Position> = []
    }

    /// The wrong answers that merges gave.
    private(set) var failures: [String] = []
    /// The number of merges that had a single fork, and of those that found it.
    private(set) var forks = (existing: 0, found: 0)
    /// The number of merges that started from the state at their fork.
    private(set) var baseCount = 0

    private var sides: [Side] = []
    /// Each side as it was before each of its views.
    private var snapshots: [Side] = []
    /// The first entry of each view, and the views that its state contains.
    private var views: [Epoch: (start: Position, past: Set<Epoch>)] = [:]
    /// The entries that the state at each position contains.
    private var states: [Position: Set<Position>] = [.zero: []]
    private var random: SeededGenerator
    /// The nodes up to this number have disks.
    private let disks: UInt64
    private let restoresBackups: Bool
    /// Whether views have entries, of which each side may contain a different number.
    private let writes: Bool
    private let spy = MergeSpy()

    init(seed: UInt64, limits: RetentionLimits, restoresBackups: Bool, writes: Bool = false) {
        self.writes = writes
        random = SeededGenerator(seed: seed)
        let count = 3 + random.next() % 4
        (disks, self.restoresBackups) = (1 + random.next() % count, restoresBackups)
        var log = ReplicatedLog(
            owner: peer(1),
            machine: spy,
            digest: quickDigest,
            verify: { _ in true },
            retention: limits,
            now: .zero
        )
        log.start(genesis: .zero, policy: .available)
        var side = Side(log: log, nodes: Array(1...count))
        advance(&side)
        sides = [side]
    }

    /// Splits a side, merges two, moves a node, or lets a side go through some views.
    mutating func step() {
        sides.shuffle(using: &random)
        var side = sides.removeLast()
        side.nodes.shuffle(using: &random)
        if writes { write(&side) }
        let canSplit = side.nodes.count > 1
        if canSplit, random.happens(0.35) {
            split(&side)
        } else if !sides.isEmpty, random.happens(0.5) {
            merge(sides.removeLast(), into: &side)
        } else if canSplit, !sides.isEmpty, side.nodes[0] > disks, random.happens(0.3) {
            // A node without a disk leaves, and joins another side with an empty log.
            let node = side.nodes.removeFirst()
            advance(&side, departed: [process(node)])
            var host = sides.removeLast()
            host.nodes.append(node)
            advance(&host)
            sides.append(host)
        } else if restoresBackups, canSplit, side.nodes[0] <= disks, random.happens(0.2) {
            let node = side.nodes.removeFirst()
            let backups = snapshots.filter { $0.log.view?.contains(process(node)) == true }
            diverge([node], from: backups.randomElement(using: &random) ?? side)
            advance(&side)
        } else {
            for _ in 0...random.next() % 4 { advance(&side) }
        }
        sides.append(side)
    }

    private func process(_ node: UInt64) -> ProcessID {
        ProcessID(nodeID: peer(node).nodeID, incarnation: node > disks ? 0 : 0xff << 56, tag: node)
    }

    private mutating func split(_ side: inout Side) {
        var old = side
        // Either part may miss the last entry.
        if writes, random.happens(0.3) {
            if random.happens(0.5) { write(&old) } else { write(&side) }
        }
        // Those who leave may miss the last view that lists them.
        if random.happens(0.2) { advance(&side) }
        var leaving = [side.nodes.removeLast()]
        while side.nodes.count > 1, random.happens(0.4) { leaving.append(side.nodes.removeLast()) }
        diverge(leaving, from: old)
        if !sides.isEmpty, random.happens(0.2) {
            merge(sides.removeFirst(), into: &side)
        } else {
            advance(&side)
        }
    }

    /// Lets some nodes go on by themselves from a copy of a log.
    private mutating func diverge(_ nodes: [UInt64], from origin: Side) {
        var side = origin
        side.nodes = nodes
        advance(&side)
        sides.append(side)
    }

    private mutating func advance(_ side: inout Side, departed: [ProcessID] = []) {
        appendView(to: &side, departed: departed)
        commit(&side)
    }

    private mutating func write(_ side: inout Side) {
        side.entries.insert(side.log.sequence(.noop))
        commit(&side)
    }

    /// Appends a view of the side's nodes, whose counter may skip some, as after failed elections.
    private mutating func appendView(
        to side: inout Side,
        departed: [ProcessID] = [],
        merging loser: Side? = nil
    ) {
        if restoresBackups { snapshots.append(side) }
        let parents = [side.log.view, loser?.log.view].compactMap(\.?.epoch).sorted()
        let skipped = random.happens(0.2) ? random.next() % 8 : 0
        let counter = (parents.last?.counter ?? 0) + 1 + skipped
        let epoch = Epoch(counter: counter, proposer: random.next() | 1)
        let start = Position(epoch: epoch, index: side.log.head + 1)
        let view = View(
            epoch: epoch,
            members: side.nodes.map { Member(process: process($0), ability: 0, joined: start) },
            departed: departed,
            parents: parents,
            start: start,
            startHash: side.log.chain.headHash,
            primary: false
        )
        side.log.learn(Entry(position: start, body: .view(view)))
        side.contained.formUnion((loser?.contained ?? []).union([epoch]))
        side.own.insert(epoch)
        views[epoch] = (start, side.contained)
        states[start] = side.entries
        side.entries.formUnion(loser?.entries ?? [])
    }

    private mutating func commit(_ side: inout Side) {
        states[side.log.chain.headPosition] = side.entries
        side.log.commit(through: side.log.head)
        while side.log.applyNext() != nil {}
    }

    private mutating func merge(_ loser: Side, into winner: inout Side) {
        let offer = Lineage(views: winner.log.replica.lineage, head: winner.log.head)
        guard let branch = BranchMerger(loser.log).handover(to: offer, nonce: 0, echoed: 0),
            let handed = try? HandedBranch(
                branch,
                pristine: winner.log.pristine,
                pages: branch.pages.lookUp
            )
        else { return failures.append("a side cannot hand its branch over") }
        let before = winner
        // A node may miss the merge, whether the new view lists it or not.
        var missing = random.happens(0.2) ? Array(loser.nodes.suffix(1)) : []
        // If the leader misses it too, the branch goes on in its view.
        let stays = writes && random.happens(0.3)
        if stays { missing = loser.nodes }
        winner.nodes += loser.nodes.dropLast(random.happens(0.5) ? missing.count : 0)
        appendView(to: &winner, merging: loser)
        var job = BranchMerger(winner.log).merge(handed)
        var pages = Log(after: winner.log.replica)
        guard let record = job.advance(pages: &pages, digest: winner.log.digest) else {
            return failures.append("a merge without pages takes several steps")
        }
        let epoch = winner.log.chain.headPosition.epoch
        winner.log.append(
            Entry(
                position: Position(epoch: epoch, index: winner.log.head + 1),
                body: .merge(record)
            )
        )
        commit(&winner)
        check(spy.history, winner: before, loser: loser)
        checkBase(shared: before.entries.intersection(loser.entries))
        guard !missing.isEmpty else { return }
        if stays { sides.append(loser) } else { diverge(missing, from: loser) }
        winner.nodes.removeAll(where: missing.contains)
        advance(&winner)
    }

    /// What both sides have and the base lacks would count as a change of each.
    private mutating func checkBase(shared: Set<Position>) {
        guard let fork = spy.history.fork, spy.hadBase else { return }
        baseCount += 1
        if states[fork] != shared {
            failures.append("the base at \(fork) lacks entries that both sides contain")
        }
    }

    /// A merge may know less than the truth, but what it claims to know must be true.
    private mutating func check(_ history: SharedHistory, winner: Side, loser: Side) {
        let shared = winner.contained.intersection(loser.contained)
        if shared.max().flatMap({ views[$0]?.past }) == shared {
            forks.existing += 1
            if history.fork != nil { forks.found += 1 }
        }
        if let fork = history.fork, views[fork.epoch]?.past ?? [] != shared {
            failures.append("\(fork) is not the fork; both sides contain \(shared.sorted())")
        }
        let questions: [(SharedHistory.Side, SharedHistory.Side, Side)] = [
            (.winner, .loser, loser), (.loser, .winner, winner),
        ]
        for (asked, writer, side) in questions {
            for entry in side.contained.sorted().compactMap({ views[$0]?.start }) {
                let precedes =
                    side.own.contains(entry.epoch) && history.precedesSharedView(entry, on: writer)
                let answer = history.contains(entry, on: asked) ?? (precedes ? true : nil)
                if let answer, answer != shared.contains(entry.epoch) {
                    failures.append("the \(asked) \(answer ? "lacks" : "contains") \(entry)")
                }
            }
        }
    }
}

/// A state machine without a state, which keeps what the latest merge knew of both histories.
private final class MergeSpy: StateMachine {
    private let latest = Mutex((history: SharedHistory(), hadBase: false))

    var history: SharedHistory { latest.withLock { $0.history } }
    var hadBase: Bool { latest.withLock { $0.hadBase } }

    func plan(_ branch: LosingBranch) -> MergePlan {
        latest.withLock { $0 = (branch.history, branch.base != nil) }
        return MergePlan(outcomes: [], patch: [])
    }

    func apply(_ command: Command, at position: Position) -> [UInt8] { [] }
    func install(_ view: View, departed: [ProcessID], at position: Position) {}
    func merge(_ patch: [UInt8], buried: [UInt64], at position: Position) {}
    func snapshot() -> [UInt8] { [] }
    func restore(from bytes: RawSpan) {}
}
