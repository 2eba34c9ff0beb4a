import MeshWire

/// Compares the round trips to a peer's other addresses with that of the path in use.
///
/// A laptop that is docked keeps its Wi-Fi, so its connections never stall and would stay there. A race
/// starts whenever the addresses of either end change. All its challenges leave together, and only the
/// fastest answer of each address counts, so load on the hosts favours none.
struct PathRace {
    private struct Entrant {
        let address: SocketAddress
        var fastest: Duration?
        /// The rounds in a row that it has answered.
        var streak: Int = 0
        var isAwaited: Bool = false
    }

    /// The rounds that an address must answer in a row before it is judged.
    private static let streak: Int = 3
    /// With growing pauses they span a minute, as long as a switch may take to open a port.
    private static let rounds: Int = 10
    private static let pause: Duration = .milliseconds(500)
    /// A smaller gain is not worth measuring the path's capacity again.
    private static let margin: Duration = .microseconds(500)

    private(set) var nextRound: Instant
    private var current: Entrant
    private var others: [Entrant]
    private var round: Int = 0

    /// Returns `nil` if the peer has no other address of the same kind.
    init?(from address: SocketAddress, among addresses: [SocketAddress], now: Instant) {
        current = Entrant(address: address)
        others = addresses.filter { $0 != address && $0.kind == address.kind }.map {
            Entrant(address: $0)
        }
        nextRound = now + Self.pause
        guard !others.isEmpty else { return nil }
    }

    /// Returns the other addresses to challenge beside the current one; none if the race is over.
    mutating func beginRound(now: Instant) -> [SocketAddress] {
        // Those that were judged have lost, or the race would have ended.
        let isJudging: Bool = current.streak >= Self.streak
        others.removeAll { round == Self.rounds || isJudging && $0.streak > Self.streak }
        for index in others.indices {
            if others[index].isAwaited { others[index].streak = 0 }
            others[index].isAwaited = true
        }
        round += 1
        nextRound = now + Self.pause * (1 << max(round - Self.streak - 1, 0))
        return others.map(\.address)
    }

    mutating func record(_ roundTrip: Duration, to address: SocketAddress) {
        func update(_ entrant: inout Entrant) {
            guard entrant.address == address else { return }
            entrant.fastest = min(entrant.fastest ?? roundTrip, roundTrip)
            entrant.streak += 1
            entrant.isAwaited = false
        }
        update(&current)
        for index in others.indices { update(&others[index]) }
    }

    /// Returns whether an address answers reliably, and in less than half the time of the current one.
    func isWon(by address: SocketAddress) -> Bool {
        guard current.streak >= Self.streak, let usual = current.fastest,
            let entrant = others.first(where: { $0.address == address }),
            entrant.streak >= Self.streak, let fastest = entrant.fastest
        else { return false }
        return fastest * 2 < usual && fastest + Self.margin < usual
    }
}
