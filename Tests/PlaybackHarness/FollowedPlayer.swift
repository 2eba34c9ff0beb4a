package import MeshPlayback
package import MeshWire

/// A player and the follower that keeps it in step, joined as a program joins them on its loop.
package struct FollowedPlayer: Sendable {
    /// What keeps the player in step.
    package var follower: PlayerFollower
    /// What is kept in step.
    package var player: ModelPlayer
    /// How the session's clock goes on this machine.
    package var clock: ClockMap?
    /// What the follower said besides its commands, in order.
    package private(set) var told: [(output: PlayerFollower.Output, at: Instant)] = []

    /// A follower that follows nothing, and a player that has nothing on.
    package init(
        _ player: ModelPlayer,
        settings: PlayerFollower.Settings = PlayerFollower.Settings(),
        clock: ClockMap? = nil
    ) {
        follower = PlayerFollower(settings: settings)
        self.player = player
        self.clock = clock
    }

    /// The player begins to load an item.
    package mutating func load(_ item: ItemID, now: Instant) {
        follower.load(item)
        player.load(now: now)
    }

    /// Lets both do what is due by `now`, and answers when there is more.
    ///
    /// Call it after each change, and then at the answered instant.
    package mutating func advance(to now: Instant) -> Instant? {
        while true {
            var reports: [(report: PlayerReport, at: Instant)] = []
            let next = player.poll(now: now, into: &reports)
            for report in reports { follower.handle(report.report, at: now) }
            follower.clockChanged(clock, now: now)
            var outputs: [PlayerFollower.Output] = []
            let deadline = follower.poll(now: now, into: &outputs)
            for output in outputs {
                if case .command(let command) = output {
                    player.perform(command, now: now)
                } else {
                    told.append((output, now))
                }
            }
            guard outputs.isEmpty else { continue }
            guard let next, let deadline else { return next ?? deadline }
            return min(next, deadline)
        }
    }
}
