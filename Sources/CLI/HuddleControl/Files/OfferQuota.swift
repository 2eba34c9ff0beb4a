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

    /// Returns the oldest finished offer; close to a limit, absent members are not waited for.
    func expendable(isFinished: (Offer, _ ignoringAbsent: Bool) -> Bool) -> Offer? {
        for (offers, limit) in crowded {
            if let offer = offers.first(where: { isFinished($0, false) }) { return offer }
            guard offers.count >= limit * 15 / 16 else { continue }
            if let offer = offers.first(where: { isFinished($0, true) }) { return offer }
        }
        return nil
    }
}
