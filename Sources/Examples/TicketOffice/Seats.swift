import Huddle

/// Who has bought each seat.
struct Seats: ReplicableState {
    struct Sale: Codable, Hashable {
        let seat: Int
        let buyer: String
    }

    struct Taken: Error, CustomStringConvertible {
        let seat: Int
        var description: String { "seat \(seat) is taken" }
    }

    private(set) var owners: [Int: String] = [:]

    mutating func apply(_ sale: Sale) throws {
        // Buying one's own seat again succeeds, so a sale with an unknown outcome can be repeated.
        guard owners[sale.seat, default: sale.buyer] == sale.buyer else {
            throw Taken(seat: sale.seat)
        }
        owners[sale.seat] = sale.buyer
    }
}
