import Huddle

/// A state machine in which a repeated or a lost command shows.
struct Account: ReplicableState, Equatable {
    enum Command: Codable, Equatable {
        case add(Int)
        case addWithNote(String)
        case resize(Int)
    }

    struct Overdrawn: Error, Equatable {}

    var balance = 0
    var balances: Set<Int> = []
    var ballast = ""

    mutating func apply(_ command: Command) throws -> Int {
        switch command {
        case .add(let amount): balance += amount
        case .addWithNote: balance += 1
        case .resize(let count): ballast = String(repeating: "x", count: count)
        }
        // The state has changed by now, which the refusal must undo.
        guard balance >= 0 else { throw Overdrawn() }
        balances.insert(balance % 100)
        return balance
    }
}

extension Account.Command {
    /// Adds 1, and takes 16 kB of the log.
    static let large = addWithNote(String(repeating: "x", count: 16_000))
}

extension Replicated {
    func submit(_ command: State.Command, times: Int) async throws {
        for _ in 0..<times { try await submit(command) }
    }
}
