package import MeshWire

/// The feature level that a process supports, with the log entries that this adds to the build's own.
///
/// A node uses ``current`` unless its user sets a lower level. Tests make a higher level, to stand in for a later version.
package struct FeatureSet: Sendable {
    package static let current: FeatureSet = FeatureSet(level: .current, renumbering: nil)

    package let level: FeatureLevel
    private let renumbered: CommandType?

    /// Creates a set that logs one kind of command under a new type, which lower levels cannot read.
    package init(level: FeatureLevel, renumbering command: CommandType?) {
        (self.level, renumbered) = (level, command)
    }

    /// Returns the type under which a command is logged.
    package func type(of command: CommandType) -> UInt16 {
        command == renumbered ? UInt16(level.number) << 8 | command.rawValue : command.rawValue
    }

    func command(type: UInt16, payload: [UInt8]) throws(RoomCommandError) -> RoomCommand {
        guard let renumbered, type == self.type(of: renumbered) else {
            return try RoomCommand(type: type, payload: payload)
        }
        return try RoomCommand(type: renumbered.rawValue, payload: payload)
    }
}

extension FeatureLevel {
    /// Starts a state or a patch that names its level; no version of either has this number.
    private static let marker: UInt8 = 0xfe

    /// The bytes that precede a state or a patch of this level; the base level has none.
    var prefix: [UInt8] { self == .base ? [] : [Self.marker, number] }

    /// Reads the ``prefix``, which every version understands even if it cannot read the rest.
    init(prefixOf bytes: RawSpan) {
        var reader: ByteReader = ByteReader(bytes)
        let isMarked: Bool = (try? reader.read(UInt8.self)) == Self.marker
        self.init(number: isMarked ? (try? reader.read(UInt8.self)) ?? 0 : 0)
    }
}
