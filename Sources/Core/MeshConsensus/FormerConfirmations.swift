// How the logs that earlier versions have stored are read. In them, a command that required the primary
// side took effect only at a later `noop` entry of a primary view.

import MeshWire

/// A stored command that still waited for its `noop`.
struct Unconfirmed: Hashable, Sendable {
    var position: Position
    /// The process that signed it.
    var tag: UInt64
    var command: Command
}

extension Unconfirmed: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(position, tag, command) }

    init(reading reader: inout ByteReader) throws(WireError) {
        position = try reader.take()
        tag = try reader.take()
        command = try reader.take()
        guard command.requiresPrimary else { throw .invalid(at: reader.offset) }
    }
}

extension Replica {
    /// Returns whether a command of a stored log waits for a `noop`, and keeps it if so.
    mutating func deferFormer(_ command: Command, tag: UInt64, at position: Position) -> Bool {
        guard command.requiresPrimary, let view, view.rules < .finalWrites else { return false }
        let isKnown: Bool = unconfirmed.contains { CommandKey($0.command) == CommandKey(command) }
        if !isKnown, unconfirmed.count < ConsensusLimits.unconfirmed {
            unconfirmed.append(Unconfirmed(position: position, tag: tag, command: command))
        }
        return true
    }

    /// Applies a `noop`, at which the oldest command that waited took effect.
    mutating func confirmFormer(at position: Position) -> Effect {
        guard view?.primary == true, !unconfirmed.isEmpty else { return .none }
        let command: Command = unconfirmed.removeFirst().command
        return .command(command, perform(command, at: position))
    }

    /// Drops the commands that could no longer be confirmed; `known` are the results from before a merge.
    mutating func dropFormer(known: Origins) {
        guard let view, view.rules < .finalWrites else { return unconfirmed.removeAll() }
        unconfirmed = unconfirmed.filter { waiting in
            let key: CommandKey = CommandKey(waiting.command)
            return !isBuried(waiting.tag)
                && (answer(to: key) == .unknown
                    || known.answer(key.origin, key.sequence) != .unknown)
        }
    }
}
