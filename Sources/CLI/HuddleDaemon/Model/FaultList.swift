import Huddle
import MeshCrypto
package import MeshFaults
package import MeshWire

/// The injected faults; the response to every `fault` request.
package struct FaultList: Codable, Sendable {
    package struct Rule: Codable, Sendable {
        package let to: String
        package let conditions: String
    }

    /// How many packets a fault was expected to affect, and how many it did.
    package struct Count: Codable, Sendable {
        package let effect: String
        package let requested: Double?
        package let realized: UInt64
    }

    /// A rule in force, and what it has done.
    package struct Active: Codable, Sendable {
        package let number: Int
        /// Absent if the rule applies to all peers.
        package let peer: String?
        package let direction: FaultDirection
        /// Absent for a cut.
        package let conditions: String?
        package let secondsLeft: Double?
        package let packets: UInt64
        /// With the drops in `counts`, these two add up to `packets` and `extraCopies`.
        package let delivered: UInt64?
        package let held: UInt64?
        package let extraCopies: UInt64?
        package let counts: [Count]
        /// The measured delay of the delivered packets.
        package let meanDelayMilliseconds: Double?
    }

    /// The conditions for all peers, those for single peers, and the cuts, without their details.
    package let conditions: String
    package let rules: [Rule]
    package let cuts: [String]
    package let active: [Active]?
    private let forPrograms: [MirroredFault]?
    /// The rules that a `fault.set` has ended.
    package var replaced: [Active]?
    package var warnings: [String]?

    package init(_ entries: [FaultRules.Entry], members: [MemberKey], now: Instant) {
        let all: [FaultRule] = entries.map(\.rule)
        conditions = all.last { $0.peer == nil && !$0.isCut }?.conditions?.description ?? ""
        rules = all.compactMap { rule in
            guard let peer = rule.peer, let conditions = rule.conditions else { return nil }
            return Rule(to: Self.text(peer), conditions: conditions.description)
        }
        forPrograms = all.map(MirroredFault.init)
        cuts = all.filter(\.isCut).compactMap { $0.peer.map(Self.text) }
        active = entries.map { entry in
            let counters: LinkCounters = entry.counters
            let name: String? = members.first {
                NodeID(fingerprint: $0.fingerprint).map(FaultPeer.node) == entry.rule.peer
            }?.name
            return Active(
                number: entry.id,
                peer: name.flatMap { $0.isEmpty ? nil : $0 } ?? entry.rule.peer.map(Self.text),
                direction: entry.rule.direction,
                conditions: entry.rule.conditions?.description,
                secondsLeft: entry.rule.expiry.map { ($0 - now).milliseconds / 1000 },
                packets: counters.submitted,
                delivered: counters.delivered,
                held: counters.held,
                extraCopies: counters.copies,
                counts: entry.rule.conditions.map { Self.counts(counters, $0) } ?? [],
                meanDelayMilliseconds: counters.delay > .zero
                    ? counters.delay.milliseconds / Double(counters.delivered) : nil
            )
        }
    }

    private static func counts(_ done: LinkCounters, _ conditions: LinkConditions) -> [Count] {
        let offered: Double = Double(done.submitted - done.cut)
        func count(_ effect: String, _ realized: UInt64, _ share: Double, of base: Double) -> Count?
        {
            share > 0 ? Count(effect: effect, requested: share * base, realized: realized) : nil
        }
        func count(_ effect: String, _ realized: UInt64) -> Count? {
            realized > 0 ? Count(effect: effect, requested: nil, realized: realized) : nil
        }
        let passed: Double = Double(done.delivered + done.held)
        let copies: Double = passed + Double(done.overflowed)
        let counts: [Count?] = [
            count("blocked", done.cut),
            count("lost", done.lost, conditions.loss.mean, of: offered),
            count(
                "duplicated",
                done.duplicated,
                conditions.duplicate,
                of: offered - Double(done.lost)
            ),
            count("corrupted", done.corrupted, conditions.corrupt, of: copies),
            count("overflowed", done.overflowed),
            count("reordered", done.reordered, conditions.reorder, of: passed),
        ]
        return counts.compactMap { $0 }
    }

    private static func text(_ peer: FaultPeer) -> String {
        switch peer {
        case .address(let address), .machine(_, let address): address.description
        case .port(let port): "port \(port)"
        case .node(let node): node.shortFingerprint
        }
    }
}
