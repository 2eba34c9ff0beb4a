@testable import TicketOffice

struct Violation: Error, CustomStringConvertible {
    let description: String
}

/// What the customers of a ticket office were told.
@MainActor
final class Books {
    var confirmed: [Seats.Sale] = []
    /// The sales that no merge may undo.
    var guaranteed: [Seats.Sale] = []
    /// The sales that certainly did not happen.
    var refused: [Seats.Sale] = []
    var refunded: Set<String> = []
    /// What a counter has noticed by itself.
    var complaints: [String] = []

    func audit(_ replicas: [[Int: String]]) throws {
        func require(_ condition: Bool, _ text: @autoclosure () -> String) throws {
            if !condition { throw Violation(description: text()) }
        }
        try require(complaints.isEmpty, complaints[0])
        let owners = replicas[0]
        try require(
            replicas.allSatisfy { $0 == owners },
            "the replicas disagree: \(replicas.map(\.count)) seats"
        )
        for sale in guaranteed + confirmed.filter({ !refunded.contains($0.buyer) }) {
            try require(owners[sale.seat] != nil, "\(sale) has vanished")
            try require(
                owners[sale.seat] == sale.buyer,
                "the seat of \(sale) was also sold to \(owners[sale.seat] ?? "")"
            )
        }
        for sale in refused {
            try require(owners[sale.seat] != sale.buyer, "\(sale) was refused, and stands")
        }
    }
}

/// One run of the program on one machine.
@MainActor
protocol Counter: Sendable {
    var owners: [Int: String] { get }
    /// Returns whether the customer got the seat.
    func sell(_ sale: Seats.Sale) async -> Bool
}
