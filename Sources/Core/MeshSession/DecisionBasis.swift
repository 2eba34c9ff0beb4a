import MeshWire

/// What an arbiter had seen of the log when it decided a move.
package struct DecisionBasis: Hashable, Sendable {
    private let mark: LogMark
    /// Whether entries that answer no move may have followed.
    private let allowsAppends: Bool

    package init(_ mark: LogMark, allowsAppends: Bool) {
        self.mark = mark
        self.allowsAppends = allowsAppends
    }

    package func holds(in log: OrderedLog) -> Bool {
        log.entries(after: mark)?.allSatisfy { allowsAppends && $0.draft.answers == nil } == true
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        mark = try LogMark(reading: &reader)
        allowsAppends = try reader.readFlag()
    }

    func encode(into writer: inout ByteWriter) {
        mark.encode(into: &writer)
        writer.write(flag: allowsAppends)
    }
}

extension RoomCommand {
    /// Returns an arbiter's answer in the form that the room checks against its log.
    package func based(on basis: DecisionBasis) -> RoomCommand {
        switch self {
        case .append(let draft): .acceptMove(draft, basis)
        case .refuseMove(let move, let note): .rejectMove(move, note: note, basis)
        default: self
        }
    }
}
