package import MeshWire

/// The version of a value: the place in the room's log that wrote it.
///
/// Revisions are compared for equality by compare-and-set; their text form is stable, so scripts can
/// keep one between two commands.
public struct Revision: Hashable, Sendable {
    package let position: Position
    /// The write's place among those that share the entry.
    package let ordinal: UInt8

    package init(_ position: Position, ordinal: UInt8 = 0) {
        self.position = position
        self.ordinal = ordinal
    }
}

extension Revision: LosslessStringConvertible {
    /// `COUNTER-PROPOSER-INDEX`, the proposer in hexadecimal; `-ORDINAL` follows unless that is zero.
    public var description: String {
        let proposer = String(position.epoch.proposer, radix: 16)
        let entry: String = "\(position.epoch.counter)-\(proposer)-\(position.index)"
        return ordinal == 0 ? entry : "\(entry)-\(ordinal)"
    }

    /// The revision that `description` gave; `nil` for any other text.
    public init?(_ description: String) {
        let parts = description.split(separator: "-", omittingEmptySubsequences: false)
        guard let ordinal = parts.count == 3 ? 0 : parts.count == 4 ? UInt8(parts[3]) : nil,
            let counter = UInt64(parts[0]),
            let proposer = UInt64(parts[1], radix: 16),
            let index = UInt64(parts[2])
        else { return nil }
        self.init(
            Position(epoch: Epoch(counter: counter, proposer: proposer), index: index),
            ordinal: ordinal
        )
    }
}
