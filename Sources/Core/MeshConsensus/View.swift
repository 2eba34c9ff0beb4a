package import MeshWire

/// A process as a view lists it.
package struct Member: Hashable, Sendable {
    /// The process.
    package var process: ProcessID
    /// Declared at the join: mains, wired, memory; higher leads first.
    package var ability: UInt8
    /// Where the view entry stands that first listed it, or a predecessor with its disk.
    package var joined: Position

    /// The ability by which a durable process declares itself a server.
    package static let serverAbility: UInt8 = 255
    private static let durableAbility: UInt8 = 192

    /// A process with a disk outranks the others, whose views could not outlast them.
    package static func ability(of process: ProcessID, isServer: Bool) -> UInt8 {
        !process.isDurable ? 128 : isServer ? serverAbility : durableAbility
    }

    package var isServer: Bool { ability == Self.serverAbility && process.isDurable }
    /// Whether the member has lowered its ability, because it is about to sleep.
    var isAsleep: Bool { ability == Self.ability(of: process, isServer: false) - 1 }

    /// A member that joined at `joined`.
    package init(process: ProcessID, ability: UInt8, joined: Position) {
        self.process = process
        self.ability = ability
        self.joined = joined
    }

    /// Whether `left` stands before `right` in rank order: ability descending, join, tag.
    package static func outranks(_ left: Member, _ right: Member) -> Bool {
        if left.ability != right.ability { return left.ability > right.ability }
        return (left.joined, left.process.tag) < (right.joined, right.process.tag)
    }
}

/// A membership that was or may have been primary; forming quorums are weighed against it.
///
/// Weights: member 2, the distinguished member, first in rank order, 3 (`30-consensus.md` §3).
package struct PrimaryConfiguration: Hashable, Sendable {
    /// The view it was the membership of.
    package var epoch: Epoch
    /// The view's ``View/voters``, and after them its ``View/absentVoters``.
    package var tags: [UInt64]
    /// Whether the view is known to have committed.
    package var isCommitted: Bool
    /// Whether the view was primary by a person's word; what outweighs it rests on that word too.
    package var isForced: Bool = false
    /// Whether the voters have disks; a view without any cannot succeed it as the primary.
    package var isDurable: Bool = false
    /// Whether the voters are the room's servers.
    package var hasServers: Bool = false

    /// What a resumed room knows of its past, that there was one; nobody outweighs it.
    package static let unknown = Self(epoch: .zero, tags: [0], isCommitted: true)

    /// Whether `tags` weigh more than half of the configuration.
    package func isOutweighed(by tags: [UInt64]) -> Bool {
        var whole = 0
        var part = 0
        for (rank, tag) in self.tags.enumerated() {
            let weight = rank == 0 ? 3 : 2
            whole += weight
            if tags.contains(tag) { part += weight }
        }
        return part * 2 > whole
    }
}

/// One installed membership of the room with one leader, named by its epoch.
///
/// A view is passed about at every message and hardly ever changed, so its lists lie in one shared
/// box: a copy costs one reference, not one for each list.
package struct View: Hashable, Sendable {
    /// The name; its proposer is the leader.
    package var epoch: Epoch
    /// Where its view entry stands.
    package var start: Position
    /// The hash of the entry before ``start``; zero for the first view's genesis.
    package var startHash: Digest
    /// Whether its promisers outweighed every required configuration.
    package var primary: Bool
    /// Whether a person or a time-out overruled the weights.
    package var forced: Bool
    /// The rules by which this view's entry and all later ones are applied.
    package let rules: RulesVersion
    private var lists: Lists

    /// What a view lists; never changed, only replaced.
    private final class Lists: Hashable, Sendable {
        let members: [Member]
        let tags: [UInt64]
        let voters: [UInt64]
        let isDurable: Bool
        let departed: [ProcessID]
        let parents: [Epoch]
        let required: [PrimaryConfiguration]
        let reservations: Reservations

        init(
            members: [Member],
            departed: [ProcessID],
            parents: [Epoch],
            required: [PrimaryConfiguration],
            reservations: Reservations
        ) {
            self.members = members
            tags = members.map(\.process.tag)
            let hasServers: Bool = reservations.absentServers != nil
            let eligible: [Member] = members.filter {
                hasServers ? $0.isServer : $0.process.isDurable
            }
            isDurable = !eligible.isEmpty
            voters = isDurable ? eligible.map(\.process.voter) : tags
            self.departed = departed
            self.parents = parents
            self.required = required
            self.reservations = reservations
        }

        static func == (left: Lists, right: Lists) -> Bool {
            left === right
                || left.members == right.members && left.departed == right.departed
                    && left.parents == right.parents && left.required == right.required
                    && left.reservations == right.reservations
        }

        func hash(into hasher: inout Hasher) {
            hasher.combine(members)
            hasher.combine(departed)
            hasher.combine(parents)
            hasher.combine(required)
            hasher.combine(reservations)
        }
    }

    /// The members in rank order.
    package var members: [Member] { lists.members }
    /// Processes of the parent views that left for good, by LEAVE or kick.
    package var departed: [ProcessID] { lists.departed }
    /// The views it follows: one, or two and more where branches met.
    package var parents: [Epoch] { lists.parents }
    /// The configurations that a primary view must outweigh.
    package var required: [PrimaryConfiguration] { lists.required }
    /// The members' tags in rank order.
    package var tags: [UInt64] { lists.tags }
    /// Whether any member has a disk.
    package var isDurable: Bool { lists.isDurable }
    /// The members that count in quorums, in rank order: the servers, else those with disks, else all.
    package var voters: [UInt64] { lists.voters }
    package var reservations: Reservations { lists.reservations }
    /// Whether only servers vote; such a view is primary.
    package var hasServers: Bool { lists.reservations.absentServers != nil }
    /// The voters that count in quorums although they are no members.
    package var absentVoters: [UInt64] { lists.reservations.absentVoters }

    /// How many of the ``voters`` must hold an entry before it commits.
    ///
    /// That is a majority of them and the absent voters together. If exactly half are absent, the
    /// present ones win the tie, because they include the first in rank.
    package var commitQuorum: Int {
        let present: Int = lists.voters.count
        return min(present, (present + absentVoters.count) / 2 + 1)
    }

    /// Whether a member counts in quorums.
    package func isVoter(_ process: ProcessID) -> Bool {
        hasServers ? voters.contains(process.voter) : process.isDurable || !isDurable
    }

    /// A view.
    package init(
        epoch: Epoch,
        members: [Member],
        departed: [ProcessID] = [],
        parents: [Epoch] = [],
        required: [PrimaryConfiguration] = [],
        reservations: Reservations = .none,
        start: Position,
        startHash: Digest,
        primary: Bool,
        forced: Bool = false,
        rules: RulesVersion = .current
    ) {
        self.epoch = epoch
        lists = Lists(
            members: members,
            departed: departed,
            parents: parents,
            required: required,
            reservations: reservations
        )
        self.start = start
        self.startHash = startHash
        self.primary = primary
        self.forced = forced
        self.rules = rules
    }

    /// The leader: the member whose tag the epoch carries.
    package var leader: ProcessID? { member(tag: epoch.proposer)?.process }

    /// The member with this tag.
    package func member(tag: UInt64) -> Member? {
        tags.firstIndex(of: tag).map { members[$0] }
    }

    /// The place of this tag in rank order.
    package func rank(of tag: UInt64) -> Int? {
        tags.firstIndex(of: tag)
    }

    /// Whether the process is listed.
    package func contains(_ process: ProcessID) -> Bool {
        member(tag: process.tag)?.process == process
    }

    /// The member that signs commands as `origin`.
    package func member(origin: Origin) -> Member? {
        members.first {
            $0.process.incarnation == origin.incarnation && $0.process.nodeID == origin.nodeID
        }
    }
}
