import MeshWire

/// The votes and ranks that a view keeps for members that are not in it.
package struct Reservations: Hashable, Sendable {
    /// The place in rank order to which a member returns.
    package struct Rank: Hashable, Sendable {
        package let voter: UInt64
        let joined: Position
    }

    /// The servers that count in quorums although they are absent; `nil` unless only servers vote.
    package var absentServers: [UInt64]?
    /// Those of durable members, the most recently lost first.
    package var ranks: [Rank] = []
    /// The absent voter that counts in quorums beside the two that are present.
    package private(set) var thirdVote: UInt64?

    package static let none: Reservations = Reservations()

    /// The voters that count in quorums although they are absent.
    var absentVoters: [UInt64] { absentServers ?? thirdVote.map { [$0] } ?? [] }

    /// Keeps the vote of an absent member if a primary view of these members has two voters.
    ///
    /// Of two voters, the first in rank wins the tie, and would go on with a single copy if the other
    /// failed. So the configuration stops shrinking at three, as in Jajodia and Mutchler's hybrid voting.
    /// Only a member that leaves or is about to sleep lets the other one go on alone.
    ///
    /// Durable voters keep the vote of the first of ``ranks``, and others that of `lostProcess`.
    mutating func keepThirdVote(beside members: [Member], lostProcess: UInt64?) {
        let durable: [Member] = members.filter(\.process.isDurable)
        let voters: [Member] = durable.isEmpty ? members : durable
        guard absentServers == nil, voters.count == 2, !voters.contains(where: \.isAsleep) else {
            return
        }
        thirdVote = durable.isEmpty ? lostProcess : ranks.first?.voter
    }
}

/// Chooses the servers of a new primary view.
///
/// Unlike other voters, a server stays in the configuration while it is away, so that the quorum never
/// shrinks to a minority of the servers. Safety does not depend on this choice: a quorum of each former
/// configuration elects and stores every primary view, whatever its own configuration is.
struct ServerElection {
    private let present: [UInt64]
    let absent: [UInt64]

    /// `former` are the servers so far, and `retired` the voters that are known not to be servers any more.
    init(members: [Member], former: [UInt64], retired: [UInt64]) {
        let present: [UInt64] = members.filter(\.isServer).map(\.process.voter)
        self.present = present
        // A member that is back with another role or another disk has given up its former vote.
        let away: [UInt64] = former.filter { voter in
            !retired.contains(voter) && !members.contains { $0.process.nodeID.owns(voter) }
        }
        // Giving up a vote must not leave the room waiting for those that were not needed before.
        let hasShrunk: Bool = former.count(where: present.contains) + away.count < former.count
        let limit: Int = hasShrunk ? present.count : away.count
        absent = Array(away.prefix(min(limit, Limits.members - present.count)))
    }

    var hasServers: Bool { !present.isEmpty || !absent.isEmpty }

    /// Whether the members alone can commit; the first in rank is present, and so wins a tie.
    var hasQuorum: Bool { present.count >= absent.count }
}

/// Gives durable members the ranks that they had before they stopped or were cut off.
struct Seniority {
    /// What the previous view knows, of its members first.
    private let known: [Reservations.Rank]

    init(after view: View?) {
        let listed: [Reservations.Rank] = (view?.members ?? []).filter(\.process.isDurable).map {
            Reservations.Rank(voter: $0.process.voter, joined: $0.joined)
        }
        known = listed + (view?.reservations.ranks ?? [])
    }

    /// Returns the members in rank order, each with the earliest time of joining that is known of it.
    func ranked(_ members: [Member]) -> [Member] {
        var ranked: [Member] = members.map { member in
            guard let former = known.first(where: { $0.voter == member.process.voter }) else {
                return member
            }
            let joined: Position = min(member.joined, former.joined)
            return Member(process: member.process, ability: member.ability, joined: joined)
        }.sorted(by: Member.outranks)
        // Tags break ties, and change with each restart. Members that joined together get positions
        // of their own instead; no other view has that epoch, so they overtake nobody.
        for index in ranked.indices.dropFirst() {
            let above: Member = ranked[index - 1]
            guard above.ability == ranked[index].ability, ranked[index].joined <= above.joined,
                above.joined.index < Log.indexLimit
            else { continue }
            ranked[index].joined = Position(
                epoch: above.joined.epoch,
                index: above.joined.index + 1
            )
        }
        return ranked.sorted(by: Member.outranks)
    }

    /// Returns the ranks to keep for those that are neither members nor gone for good.
    func reserved(without members: [Member], retired: [UInt64]) -> [Reservations.Rank] {
        let absent: [Reservations.Rank] = known.filter { rank in
            !retired.contains(rank.voter)
                && !members.contains { $0.process.nodeID.owns(rank.voter) }
        }
        return Array(absent.prefix(Limits.members))
    }
}
