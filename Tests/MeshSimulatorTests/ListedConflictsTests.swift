import MeshConsensus
import MeshSimulator
import MeshWire
import Testing

@testable import MeshSession

@Suite struct ListedConflictsTests {
    @Test func reportedConflictMustStayListed() throws {
        let side: Conflict.Side = .init(content: .bytes([1]), author: .zero, version: .zero)
        let conflict: Conflict = Conflict(
            about: .value,
            of: .zero,
            key: "k",
            base: nil,
            kept: side,
            lost: [side]
        )
        let life: Life = Life(node: 0, incarnation: 1)
        var checker: ListedConflicts = ListedConflicts()
        var list: ConflictList = ConflictList()
        checker.record(conflict, at: life)
        #expect(throws: Violation.self) { try checker.finish(list, at: life) }
        list.add([conflict], Paging(.standard) { _ in .zero })
        try checker.finish(list, at: life)
    }
}
