import MeshWire
import Testing

@testable import MeshConsensus

@Suite("An origin that has ended on the other branch of a merge") struct EndedOriginsTests {
    private let process = ProcessID(nodeID: .zero, incarnation: 1, tag: 7)

    /// Returns whether a command of view 5 may have been retried, if the other branch had its origin in this view.
    private func mayHaveRetried(inView counter: UInt64, isBuried: Bool = true) -> Bool {
        let view = LineageView(
            epoch: Epoch(counter: counter, proposer: 1),
            index: 1,
            hash: .zero,
            until: .max,
            parents: [],
            tags: [process.tag]
        )
        let ended = EndedOrigins(among: [process], buried: isBuried ? [7] : [], views: [view])
        let entry = Position(epoch: Epoch(counter: 5, proposer: 1), index: 9)
        return ended.contains(Origin(process), after: entry)
    }

    @Test("may have retried a command if it went there afterward") func later() {
        #expect(mayHaveRetried(inView: 6))
    }

    @Test("has not if it was there only before, or still runs") func earlier() {
        #expect(!mayHaveRetried(inView: 4))
        #expect(!mayHaveRetried(inView: 5))
        #expect(!mayHaveRetried(inView: 6, isBuried: false))
    }
}
