import Huddle

/// One player's side of Coin Rush: everybody runs around a ring, and the first to reach the coin scores.
///
/// Positions and the coin go out in every frame on the fast lane, where a loss does not matter.
/// Claims go to the host reliably. Scores are shared values, so they outlive the host.
@MainActor
final class Player {
    struct Coin: Codable, Hashable {
        let number: UInt
        var cell: Int { Int(number &* 17 % UInt(Player.cellCount)) }
    }

    nonisolated static let cellCount: Int = 48
    static let frameTime: Duration = .milliseconds(33)

    var isReversed: Bool = false
    private(set) var cell: Int = 0
    private(set) var others: [String: Int] = [:]
    private(set) var scores: [String: Int] = [:]
    /// The coin, once the present host has placed it.
    private(set) var coin: Coin?
    private(set) var host: Participant?

    private let name: String
    private let session: Session
    private var isHost: Bool = false
    private var claimed: Coin?

    init(name: String, in room: Room) async throws {
        self.name = name
        session = try await room.standingSession("coin rush")
    }

    /// Plays until the task is cancelled, and calls `draw` after each frame.
    func play(on clock: some Clock<Duration>, draw: () -> Void) async throws {
        let positions: MessageChannel<Int> = session.channel("at", of: Int.self, mode: .unreliable)
        let coins: MessageChannel<Coin> = session.channel("coin", of: Coin.self, mode: .unreliable)
        let claims: MessageChannel<Coin> = session.channel("claim", of: Coin.self)
        let positionInbox: MailboxSequence<TypedMessage<Int>> = await positions.messages()
        let coinInbox: MailboxSequence<TypedMessage<Coin>> = await coins.messages()
        let claimInbox: MailboxSequence<TypedMessage<Coin>> = await claims.messages()
        let hosts: MailboxSequence<HostChange> = await session.hostChanges()
        let points: MailboxSequence<ValueChange> = await session.values.changes()
        for (name, value) in await session.values.all { scores[name] = Self.score(in: value) }

        // Nothing in a frame suspends, so no other player can hold it up.
        while true {
            for change in hosts.drain() { follow(change) }
            for change in points.drain() { scores[change.key] = Self.score(in: change.value) }
            for message in positionInbox.drain() { others[message.sender.name] = message.value }
            for message in coinInbox.drain()
            where message.sender.participantID == host?.participantID { coin = message.value }
            for claim in claimInbox.drain() { award(claim.value, to: claim.sender.name) }

            cell = (cell + (isReversed ? Self.cellCount - 1 : 1)) % Self.cellCount
            try positions.post(cell, key: 1)
            if let coin, let host, coin.cell == cell, coin != claimed {
                claimed = coin
                if isHost {
                    award(coin, to: name)
                } else {
                    try claims.post(coin, to: .only([host.participantID]))
                }
            }
            if isHost, let coin { try coins.post(coin, key: 1) }
            draw()
            try await clock.sleep(for: Self.frameTime)
        }
    }

    /// A new host places a new coin, because claims for the old one may have gone to its predecessor.
    private func follow(_ change: HostChange) {
        (host, isHost, claimed) = (change.host, change.isLocal, nil)
        coin = isHost ? Coin(number: (coin?.number ?? 0) &+ 1) : nil
    }

    /// Gives the point to the first claim, and places the next coin.
    private func award(_ claim: Coin, to winner: String) {
        guard isHost, claim == coin else { return }
        coin = Coin(number: claim.number &+ 1)
        Task { [values = session.values] in
            // Compare-and-set loses no point when two awards overlap.
            while true {
                let old: Value? = await values[winner]
                let new: [UInt8] = Array("\(Self.score(in: old) &+ 1)".utf8)
                do {
                    try await values.set(
                        winner,
                        to: new,
                        if: old.map { .revision($0.revision) } ?? .absent
                    )
                    return
                } catch ValueError.conflict {
                    continue
                }
            }
        }
    }

    private static func score(in value: Value?) -> Int { value?.text.flatMap { Int($0) } ?? 0 }
}
