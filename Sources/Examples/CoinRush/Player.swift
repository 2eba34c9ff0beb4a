import Huddle

/// One player's side of Coin Rush: everybody runs around a ring, and the first to reach the coin scores.
///
/// Positions go out in every frame on the fast lane, where a loss does not matter. The host moves the world on,
/// and claims go to it reliably. Scores are shared values, so both sides of a partition keep theirs.
@MainActor
final class Player {
    struct Coin: Codable, Hashable {
        let number: UInt
        var cell: Int { Int(number &* 17 % UInt(Player.cellCount)) }
    }

    struct World: Codable {
        var tick: UInt = 0
        var coin: Coin = Coin(number: 1)
    }

    nonisolated static let cellCount: Int = 48
    static let frameTime: Duration = .milliseconds(33)

    var isReversed: Bool = false
    private(set) var cell: Int = 0
    private(set) var others: [String: Int] = [:]
    private(set) var scores: [String: Int] = [:]
    private(set) var host: Participant?
    let world: HostedState<World>

    private let name: String
    private let session: Session

    init(name: String, in room: Room) async throws {
        self.name = name
        session = try await room.standingSession("coin rush")
        world = try await session.hostedState("world", initial: World())
    }

    /// Plays until the task is cancelled, and calls `draw` after each frame.
    func play(on clock: some Clock<Duration>, draw: () -> Void) async throws {
        let positions: MessageChannel<Int> = session.channel("at", of: Int.self, mode: .unreliable)
        let claims: MessageChannel<Coin> = session.channel("claim", of: Coin.self)
        let positionInbox: MailboxSequence<TypedMessage<Int>> = await positions.messages()
        let claimInbox: MailboxSequence<TypedMessage<Coin>> = await claims.messages()
        let hosts: MailboxSequence<HostChange> = await session.hostChanges()
        let points: MailboxSequence<ValueChange> = await session.values.changes()
        for (name, value) in await session.values.all { scores[name] = Self.score(in: value) }

        // Nothing in a frame suspends, so no other player can hold it up.
        while true {
            for change in hosts.drain() { host = change.host }
            for change in points.drain() { scores[change.key] = Self.score(in: change.value) }
            for message in positionInbox.drain() { others[message.sender.name] = message.value }
            for claim in claimInbox.drain() { try award(claim.value, to: claim.sender.name) }

            cell = (cell + (isReversed ? Self.cellCount - 1 : 1)) % Self.cellCount
            try positions.post(cell, key: 1)
            try world.update { $0.tick &+= 1 }
            let coin: Coin = world.value.coin
            if let host, coin.cell == cell {
                if world.isHost {
                    try award(coin, to: name)
                } else if host.node != session.node.id {
                    try claims.post(coin, to: .only([host.participantID]))
                }
            }
            draw()
            try await clock.sleep(for: Self.frameTime)
        }
    }

    /// Gives the point to the first claim, and places the next coin.
    private func award(_ claim: Coin, to winner: String) throws {
        guard claim == world.value.coin,
            try world.update({ $0.coin = Coin(number: claim.number &+ 1) })
        else { return }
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
