import MeshWire
import Testing

@testable import MeshSimulator

@Suite("The entries that a merge brings")
struct MergeAncestryTests {
    private func position(_ counter: UInt64, _ index: UInt64) -> Position {
        Position(epoch: Epoch(counter: counter, proposer: 1), index: index)
    }

    @Test("they include those of earlier merges, but no shared or abandoned ones")
    func nestedMerges() {
        var branches = Branches()
        branches.note(position(1, 0).epoch, after: .zero)
        for counter: UInt64 in 2...5 {
            branches.note(position(counter, 0).epoch, after: position(1, 10))
        }
        var ancestry = MergeAncestry()
        ancestry.record(mergeAt: position(3, 12), of: position(2, 15))
        ancestry.record(mergeAt: position(5, 14), of: position(3, 20))
        let isBrought = ancestry.entriesBrought(byMergeAt: position(5, 14), branches)
        #expect(isBrought(position(2, 15)) && isBrought(position(3, 20)))
        let others = [(1, 10), (1, 11), (2, 16), (3, 21), (4, 12), (5, 13), (5, 14)]
        for (counter, index) in others {
            #expect(!isBrought(position(UInt64(counter), UInt64(index))), "\(counter):\(index)")
        }
    }
}
