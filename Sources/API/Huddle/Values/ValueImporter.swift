import MeshEngine
import MeshSession
import MeshWire

/// Writes many values, all or none.
struct ValueImporter {
    /// The cost of the values in one command of a large import.
    private static let partBytes: Int = 128 << 10
    /// The most parts that are under way together, and the time within which their number doubles.
    private static let windowLimit: Int = 8
    private static let quickWindow: Duration = .milliseconds(200)
    /// The most values, and their cost, of an import that is a single command; it may delete as many others.
    private static let singleCount: Int = ValueEdit.countLimit / 2
    private static let singleBytes: Int = 1 << 20

    let values: Values
    let entries: [(key: String, value: [UInt8])]
    /// Whether the session's other lasting values are deleted.
    let isReplacing: Bool
    let isFinal: Bool

    /// Returns the import's revision, and the number of values that it has deleted.
    func run() async throws(ValueError) -> (revision: Revision, deleted: Int) {
        if isReplacing {
            do {
                try await values.session.stay.run { stay throws(HuddleError) in
                    try await stay.commands.catchUp(isFinal: isFinal)
                }
            } catch { throw .failed(error) }
        }
        let doomed: ValueTable = isReplacing ? await values.table ?? ValueTable() : ValueTable()
        let byteCount: Int = entries.reduce(0) {
            $0 + Values.cost(of: $1.key, byteCount: $1.value.count)
        }
        let isSmall: Bool =
            max(entries.count, doomed.count) <= Self.singleCount && byteCount <= Self.singleBytes
        return try await isSmall ? edit(deleting: doomed) : stage(deleting: doomed)
    }

    private func edit(deleting doomed: ValueTable) async throws(ValueError) -> (Revision, Int) {
        let kept: Set<[UInt8]> = Set(entries.map { Array($0.key.utf8) })
        let deletions: [ValueEdit] = doomed.entries
            .filter { !$0.value.isEphemeral && !kept.contains(Array($0.key.utf8)) }
            .map { ValueEdit(key: $0.key, value: nil) }
        return (
            try await values.write(
                .edit(deletions + entries.map(ValueEdit.init)),
                isFinal: isFinal
            ), deletions.count
        )
    }

    private func stage(deleting doomed: ValueTable) async throws(ValueError) -> (Revision, Int) {
        let number: UInt64 = values.session.node.sends.takeRequest()
        var deleted: Int = doomed.count - doomed.totals.ephemeralCount
        var partCount: UInt32 = 0
        _ = try await values.write(
            .importValues(number, .begin(isReplacing: isReplacing)),
            isFinal: isFinal
        )
        // In this order, each part adds pages of its own instead of rewriting all earlier ones.
        var rest: ArraySlice<(key: String, value: [UInt8])> = entries.sorted {
            $0.key.utf8.lexicographicallyPrecedes($1.key.utf8)
        }[...]
        var parts: [ImportStep] = []
        var window: Int = 1
        while !rest.isEmpty {
            var edits: [ValueEdit] = []
            var size: Int = 0
            while size < Self.partBytes, edits.count < ValueEdit.countLimit,
                let (key, value) = rest.popFirst()
            {
                edits.append(ValueEdit(key: key, value: value))
                size += Values.cost(of: key, byteCount: value.count)
                if doomed[key]?.isEphemeral == false { deleted -= 1 }
            }
            let part: ImportStep = .part(partCount, edits)
            partCount += 1
            guard rest.isEmpty || parts.count + 1 == window else {
                parts.append(part)
                continue
            }
            // On a slow link, the parts go singly, so that each has the whole timeout.
            let start: Instant = await now
            _ = try await submit(part, after: exchange(&parts, with: []), of: number)
            window = await now - start < Self.quickWindow ? min(2 * window, Self.windowLimit) : 1
        }
        return (try await submit(.commit(parts: partCount), of: number), deleted)
    }

    private var now: Instant { get async { await values.session.read(\.context.port.now) } }

    /// Submits a step, and after a failure frees what the room has staged.
    private func submit(
        _ step: ImportStep,
        after earlier: [ImportStep] = [],
        of number: UInt64
    ) async throws(ValueError) -> Revision {
        do {
            return try await values.write(
                .importValues(number, step),
                after: earlier.map { .importValues(number, $0) },
                isFinal: isFinal
            )
        } catch {
            // If this fails too, the next import or the end of the participation does it.
            Task { [values, isFinal] in
                let cancel: RoomCommand = .importValues(number, .cancel)
                let terms: WriteTerms = WriteTerms(isFinal: isFinal)
                _ = try? await values.session.perform {
                    try await $0.context.submit(cancel, terms: terms)
                }
            }
            guard case .failed(let failure) = error else { throw error }
            let isCommit: Bool = if case .commit = step { true } else { false }
            if failure.refusal == .stale {
                throw .failed(
                    HuddleError(
                        .refused,
                        "another import into this session or a partition interrupted the import; no value was changed",
                        hint: "try again"
                    )
                )
            }
            guard failure.mayTakeEffect, !isCommit else { throw error }
            throw .failed(
                HuddleError(
                    failure.kind,
                    "the room did not confirm a part of the import; no value was changed",
                    hint: "check that the members are reachable, and try again"
                )
            )
        }
    }
}
