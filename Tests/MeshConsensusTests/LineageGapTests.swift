import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Histories that forget views")
struct LineageGapTests {
    private func roundTrip(_ absences: Absences) throws -> Absences {
        var writer = ByteWriter()
        absences.append(to: &writer)
        let bytes = writer.bytes
        var reader = ByteReader(bytes.raw)
        return try Absences(endOf: &reader)
    }

    /// Views of ten entries each, with these counters; those above `fork` have another proposer.
    private func history(
        _ counters: ClosedRange<UInt64>,
        fork: UInt64 = .max,
        newest: Int,
        absentSince: [UInt64] = []
    ) -> Lineage {
        func epoch(_ counter: UInt64) -> Epoch {
            Epoch(counter: counter, proposer: counter > fork ? 2 : 1)
        }
        let views = counters.map {
            LineageView(
                epoch: epoch($0),
                index: $0 * 10 - 9,
                hash: .zero,
                until: $0 == counters.upperBound ? .max : $0 * 10,
                parents: $0 == 1 ? [] : [epoch($0 - 1)],
                tags: [1],
                isOwn: true
            )
        }
        var absences = Absences()
        let records = absentSince.map {
            Absences.Record(node: NodeID(words: ($0, 0, 0, 0)), since: epoch($0), isDurable: true)
        }
        absences.add(records, unlessIn: nil, limit: 64)
        return Lineage(
            views: views.trimmed(toNewest: newest, keeping: absences.records),
            head: counters.upperBound * 10
        )
    }

    private func compare(_ winner: Lineage, _ loser: Lineage) -> SharedHistory {
        SharedHistory(
            winner: BranchMemory(history: winner, absences: Absences(), members: []),
            loser: BranchMemory(history: loser, absences: Absences(), members: [])
        )
    }

    private func position(_ counter: UInt64, proposer: UInt64 = 1) -> Position {
        Position(epoch: Epoch(counter: counter, proposer: proposer), index: counter * 10)
    }

    @Test(
        "a merged branch does not hide the gap after the view that it set out from",
        arguments: [25, 31]
    )
    func mergedSibling(start: UInt64) {
        var room = history(1...50, newest: 4)
        let first = history(1...3, newest: 3).views
        let third = Epoch(counter: 3, proposer: 1)
        room.views[0].parents.append(third)
        let sibling = LineageView(
            epoch: Epoch(counter: 48, proposer: 3),
            index: start,
            hash: .zero,
            until: start,
            parents: [third],
            tags: []
        )
        room.views = first + [sibling] + room.views
        room.views[2].until = 30
        #expect(compare(room, history(1...22, fork: 20, newest: 22)).fork == nil)
    }

    @Test(
        "the fork is found after any number of views, also if the absent node missed its last ones"
    )
    func fork() {
        let room = history(1...500, newest: 4, absentSince: [11, 51])
        #expect(room.views.count == 16)
        for last: UInt64 in 47...50 {
            let laptop = history(1...300, fork: last, newest: 4, absentSince: [11, last + 1])
            #expect(compare(room, laptop).fork == position(last))
            #expect(compare(laptop, room).fork == position(last))
        }
    }

    @Test("the views that are kept for another node do not pass for the fork")
    func olderViews() {
        let room = history(1...500, newest: 4, absentSince: [11])
        let laptop = history(1...60, fork: 50, newest: 128)
        let shared = compare(room, laptop)
        #expect(shared.fork == nil)
        #expect(shared.contains(position(3), on: .winner) == true)
        #expect(shared.contains(position(40), on: .winner) == nil)
        #expect(shared.contains(position(499), on: .loser) == false)
    }

    @Test("a forgotten write precedes a shared view only if its branch went through that view")
    func mergedFork() throws {
        var room = history(1...500, newest: 4, absentSince: [51])
        let laptop = history(1...60, fork: 50, newest: 16)
        func precedes() -> Bool {
            compare(room, laptop).precedesSharedView(position(20), on: .winner)
        }
        #expect(precedes())
        for index in room.views.indices.dropLast(4) { room.views[index].isOwn = false }
        #expect(!precedes())
        for view in room.views {
            var writer = ByteWriter()
            view.encode(into: &writer)
            let bytes = writer.bytes
            var reader = ByteReader(bytes.raw)
            #expect(try LineageView(reading: &reader) == view)
        }
    }

    @Test("a merged branch is contained to its end, even if its log is longer than the winner's")
    func longerBranch() {
        let branch = history(1...30, fork: 2, newest: 128)
        var room = history(1...4, newest: 128)
        var merged = Array(branch.views.dropFirst(2))
        merged[merged.count - 1].until = branch.head
        room.views.insert(contentsOf: merged, at: 3)
        #expect(room.covers(position(30, proposer: 2)))
        #expect(Fork(room, history(1...20, fork: 2, newest: 128)) == .at(position(20, proposer: 2)))
    }

    @Test("the view from which a merged branch set out stays as long as that branch's views")
    func originOfMergedBranch() {
        let laptop = history(1...25, fork: 20, newest: 8)
        var room = history(1...30, newest: 128)
        var merged = laptop.views.suffix(5)
        for index in merged.indices { merged[index].isOwn = false }
        room.views.insert(contentsOf: merged, at: 29)
        room.views = room.views.trimmed(toNewest: 2, keeping: [])
        #expect(room.views.map(\.epoch.counter) == [20, 29, 25, 30])
        let shared = compare(room, laptop)
        #expect(shared.precedesSharedView(position(3), on: .winner))
    }

    @Test("a view stays while the newest one names it as a parent")
    func parentOfNewestView() {
        var views = history(1...30, newest: 128).views
        views[29].parents.insert(views[9].epoch, at: 0)
        #expect(
            views.trimmed(toNewest: 2, keeping: []).map(\.epoch.counter) == [10, 29, 30]
        )
    }

    @Test("the start of the latest dropped absence is kept, also in the encoding")
    func droppedAbsences() throws {
        let records = (UInt64(1)...66).map {
            Absences.Record(
                node: NodeID(words: ($0, 0, 0, 0)),
                since: Epoch(counter: $0, proposer: 1),
                isDurable: true
            )
        }
        var absences = Absences()
        absences.add(records, unlessIn: nil, limit: 64)
        #expect(absences.forgottenThrough == 2 && absences.records.count == 64)
        #expect(try roundTrip(absences) == absences)
    }

    @Test("the record of a node whose identifier is zero can follow the mark of dropped absences")
    func zeroNode() throws {
        var absences = Absences()
        let since = Epoch(counter: 3, proposer: 1)
        absences.add([.init(node: .zero, since: since, isDurable: false)], unlessIn: nil, limit: 1)
        absences.forget(through: 2)
        #expect(try roundTrip(absences) == absences)
    }

    @Test("a record rules out that a forgotten branch from the same view was the absent node's")
    func forgottenSibling() {
        let (known, unknown) = (NodeID(words: (11, 0, 0, 0)), NodeID(words: (12, 0, 0, 0)))
        var absences = Absences()
        let since = Epoch(counter: 11, proposer: 1)
        absences.add([.init(node: known, since: since, isDurable: true)], unlessIn: nil, limit: 1)
        var room = history(1...500, newest: 4, absentSince: [11])
        func fork(with members: [NodeID]) -> Position? {
            let laptop = history(1...14, fork: 10, newest: 128)
            return SharedHistory(
                winner: BranchMemory(history: room, absences: absences, members: []),
                loser: BranchMemory(history: laptop, absences: Absences(), members: members)
            ).fork
        }
        #expect(fork(with: [unknown]) == position(10))
        room.views[room.views.count - 4].parents.append(position(10).epoch)
        #expect(fork(with: [known]) == position(10))
        #expect(fork(with: [unknown]) == nil && fork(with: [known, unknown]) == nil)
        absences.forget(through: 40)
        #expect(fork(with: [known]) == nil)
    }

    @Test("a first view that is kept does not make a history complete")
    func firstView() {
        let room = history(1...500, newest: 4, absentSince: [2])
        #expect(!room.isComplete)
        #expect(Fork(room, history(1...2, fork: 0, newest: 4)) == .unknown)
        #expect(Fork(history(1...3, newest: 4), history(1...2, fork: 0, newest: 4)) == .genesis)
    }
}
