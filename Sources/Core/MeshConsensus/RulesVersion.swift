import MeshWire

/// The version of the rules by which a state machine applies log entries.
///
/// A stored entry must keep the effect that it had, because replicas replay different parts of one log. So
/// each view's entry names its leader's version, which holds from that entry on. Every upgrade restarts
/// the members, and restarted members form a new view before they log anything else.
package struct RulesVersion: Hashable, Comparable, Sendable {
    /// The version at the start of every log, and that of a view which names none.
    package static let initial: RulesVersion = RulesVersion(number: 0)
    /// Raise this for any change to the effect of an entry.
    package static let current: RulesVersion = batchedWrites
    /// The first version in which a command that requires the primary side takes effect at its own entry.
    package static let finalWrites: RulesVersion = RulesVersion(number: 3)
    /// The first version in which a merge keeps every losing value and command.
    package static let losslessMerges: RulesVersion = RulesVersion(number: 4)
    /// The first version in which a session's host keeps its role when an earlier one returns.
    package static let lastingHosts: RulesVersion = RulesVersion(number: 5)
    /// The first version in which a command can be a batch of writes.
    package static let batchedWrites: RulesVersion = RulesVersion(number: 6)

    package let number: UInt8

    package init(number: UInt8) { self.number = number }

    package static func < (left: RulesVersion, right: RulesVersion) -> Bool {
        left.number < right.number
    }
}

extension RulesVersion: WireValue {
    func encode(into writer: inout ByteWriter) { writer.write(number) }

    /// Throws for the initial version, which is never written, and for one that this build lacks.
    init(reading reader: inout ByteReader) throws(WireError) {
        number = try reader.read()
        guard self > .initial, self <= .current else { throw .invalid(at: reader.offset - 1) }
    }
}
