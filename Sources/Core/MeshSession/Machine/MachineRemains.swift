import MeshWire

/// Names and builds the conflicts that keep what a merge could not apply to a state machine.
///
/// The keys are `command/ID` for a command, and `state/POSITION/PART` for the parts of a snapshot.
package enum MachineRemains {
    static let idBytes: Int = 64
    private static let commandPrefix: String = "command/"
    private static let statePrefix: String = "state/"

    /// Returns what the keys of all parts of one snapshot begin with, or `nil` for another key.
    package static func snapshotName(of key: String) -> Substring? {
        key.hasPrefix(statePrefix) ? key.lastIndex(of: "/").map { key[..<$0] } : nil
    }

    /// Returns the ID of a writer's command; IDs sort in the order in which it submitted them.
    package static func id(writer: UInt64, number: UInt64) -> String {
        "\(writer)-\(padded(number, to: 10))"
    }

    static func command(
        _ id: String,
        _ payload: [UInt8],
        by author: ParticipantID,
        at position: Position,
        in session: SessionID
    ) -> Conflict {
        Conflict(
            about: .machine,
            of: session,
            key: commandPrefix + id,
            kept: Conflict.Side(nil),
            lost: [Conflict.Side(content: .bytes(payload), author: author, version: position)]
        )
    }

    static func commands(_ records: some Sequence<LogRecord>, in session: SessionID) -> [Conflict] {
        records.compactMap { record in
            guard let stamp = record.stamp, stamp.kind != .duplicate else { return nil }
            let id: String = id(writer: stamp.writer, number: record.draft.number)
            return command(id, record.payload, by: record.author, at: record.position, in: session)
        }
    }

    static func snapshot(of machine: LogMachine, in session: SessionID) -> [Conflict] {
        let bytes: [UInt8] = machine.snapshot.bytes
        let saved: Position = machine.savedAt
        let name: String =
            "\(statePrefix)\(saved.epoch.counter).\(saved.epoch.proposer).\(saved.index)"
        return stride(from: 0, to: bytes.count, by: Limits.valueBytes).enumerated().map {
            part,
            start in
            let content: ValueContent = .bytes(Array(bytes[start...].prefix(Limits.valueBytes)))
            return Conflict(
                about: .machine,
                of: session,
                key: "\(name)/\(padded(UInt64(part), to: 3))",
                kept: Conflict.Side(nil),
                lost: [Conflict.Side(content: content, author: .zero, version: saved)]
            )
        }
    }

    /// Returns all that is needed to rebuild the state of a log that ends.
    static func all(of log: OrderedLog, in session: SessionID) -> [Conflict] {
        guard let machine = log.machine, log.nextIndex > 0 else { return [] }
        let backlog: [LogRecord] = log.entries.filter { $0.index >= machine.snapshot.mark.count }
        return snapshot(of: machine, in: session) + commands(backlog, in: session)
    }

    private static func padded(_ number: UInt64, to digits: Int) -> String {
        String(repeating: "0", count: max(0, digits - String(number).count)) + String(number)
    }
}
