import MeshWire

/// Remembers which offers the user has been alerted to.
struct OfferAlerts {
    private var arrivals: [Offer] = []
    /// How many offers were waiting at the last alert.
    private var alertedCount: Int = 0

    mutating func add(_ offer: Offer) { arrivals.append(offer) }

    /// Returns the new offers, or `nil` if there are none and as many are waiting as before.
    mutating func take(waiting: Int) -> [Offer]? {
        let new: [Offer] = exchange(&arrivals, with: [])
        return exchange(&alertedCount, with: waiting) != waiting || !new.isEmpty ? new : nil
    }
}
