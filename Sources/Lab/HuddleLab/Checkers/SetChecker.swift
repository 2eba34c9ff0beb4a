import Huddle
import HuddleClient

/// Judges the additions to one set, and its reads.
///
/// A read may be stale while additions go on, as in a store that is eventually consistent. So only the last
/// read, and those after the last addition, must have every element that was acknowledged before them.
struct SetChecker {
    private let additions: [ClientOperation]
    private let reads: [ClientOperation]

    init(_ operations: [ClientOperation]) throws(HistoryError) {
        additions = operations.filter { $0.function == "add" }
        reads = operations.filter { $0.function == "read" && $0.outcome == .ok }
        guard let read = reads.first(where: { $0.value.elements == nil }) else { return }
        throw HistoryError(
            line: read.completion?.line ?? 0,
            message: "the 'value' of a read must be a list"
        )
    }

    /// `nil` if no read follows an acknowledged addition.
    var judgment: Judgment? {
        if let phantom { return phantom }
        let end: Int = additions.map { ($0.completion ?? $0.invocation).line }.max() ?? 0
        var hasEvidence: Bool = false
        for read in reads.dropLast().filter({ $0.invocation.line > end }) + reads.suffix(1) {
            let present: Set<JSON> = Set(read.value.elements ?? [])
            let due: [ClientOperation] = additions.filter { $0.outcome == .ok && $0.precedes(read) }
            let lost: [ClientOperation] = due.filter { !present.contains($0.value) }
            hasEvidence = hasEvidence || !due.isEmpty
            guard !lost.isEmpty else { continue }
            return Judgment(
                verdict: .failed,
                summary: "\(lost.count) of \(due.count) acknowledged elements are lost",
                witness: Array(lost.prefix(1) + lost.dropFirst().suffix(1)) + [read]
            )
        }
        guard hasEvidence else { return nil }
        return Judgment(
            verdict: .passed,
            summary: "nothing is lost",
            judgedUntil: reads.last?.invocation.time
        )
    }

    /// Finds an element that was read although no addition can have put it there.
    private var phantom: Judgment? {
        let attempts: [JSON: [ClientOperation]] = Dictionary(grouping: additions, by: \.value)
        for read in reads {
            for element in read.value.elements ?? [] {
                let own: [ClientOperation] = attempts[element] ?? []
                guard own.allSatisfy({ $0.outcome == .fail || read.precedes($0) }) else { continue }
                return Judgment(
                    verdict: .failed,
                    summary:
                        "a read has the element \(element.description.prefix(60)), which had not been added",
                    witness: own.prefix(2) + [read]
                )
            }
        }
        return nil
    }
}
