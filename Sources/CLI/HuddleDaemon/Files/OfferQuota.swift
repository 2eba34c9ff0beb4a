import Huddle
import MeshWire

/// Chooses the finished offers that make room for new ones.
struct OfferQuota {
    /// The lists that have used three quarters of their limit.
    private let crowded: [(offers: [Offer], limit: Int)]

    init(_ offers: [Offer], of node: NodeID) {
        let limit: (own: Int, all: Int) = FileSharing.offerLimit
        crowded = [(offers.filter { $0.sender == node }, limit.own), (offers, limit.all)]
            .filter { $0.0.count > $0.1 * 3 / 4 }
    }

    var needsRoom: Bool { !crowded.isEmpty }

    /// Returns the oldest finished offers in excess; close to a limit, absent members are not waited for.
    func expendable(isFinished: (Offer, _ ignoringAbsent: Bool) -> Bool) -> [Offer] {
        for (offers, limit) in crowded {
            for (kept, ignoringAbsent) in [(limit * 3 / 4, false), (limit * 15 / 16 - 1, true)]
            where offers.count > kept {
                let finished: [Offer] = offers.filter { isFinished($0, ignoringAbsent) }
                if !finished.isEmpty { return Array(finished.prefix(offers.count - kept)) }
            }
        }
        return []
    }
}
