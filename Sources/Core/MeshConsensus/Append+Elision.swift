// The author of a command still has its payload, so the leader need not send that back.
extension Message.Append {
    private static let smallestElision: Int = 512

    /// Removes the payloads of `origin`'s commands if that is worthwhile, and returns whether it did.
    mutating func elidePayloads(of origin: Origin) -> Bool {
        let bytes: Int = entries.reduce(0) { sum, entry in
            if case .command(let command) = entry.body, command.origin == origin {
                sum + command.payload.count
            } else {
                sum
            }
        }
        guard bytes >= Self.smallestElision else { return false }
        return replacePayloads(of: origin) { _ in [] }
    }

    /// Puts the payloads back, and returns `false` if one of the commands is no longer pending.
    mutating func restorePayloads(of origin: Origin, from pending: (UInt64) -> Command?) -> Bool {
        replacePayloads(of: origin) { elided in
            pending(elided.sequence).flatMap { $0.signature == elided.signature ? $0.payload : nil }
        }
    }

    /// Spares the author of a command the check of its own signature.
    mutating func trustCommands(of origin: Origin, equalTo pending: (UInt64) -> Command?) {
        for index in entries.indices {
            guard let command = entries[index].command, command.origin == origin else { continue }
            entries[index].isVerified = pending(command.sequence) == command
        }
    }

    private mutating func replacePayloads(
        of origin: Origin,
        with payload: (Command) -> [UInt8]?
    ) -> Bool {
        for (index, entry) in entries.enumerated() {
            guard case .command(var command) = entry.body, command.origin == origin else {
                continue
            }
            guard let replacement = payload(command) else { return false }
            command.payload = replacement
            entries[index] = Entry(position: entry.position, body: .command(command))
        }
        return true
    }
}
