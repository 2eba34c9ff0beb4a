import Huddle

@testable import TicketOffice

/// The example's state machine.
///
/// Every fourth seat is sold only on the primary side.
@MainActor
struct MachineCounter: Counter {
    private let seats: Replicated<Seats>
    private let books: Books

    init(_ session: Session, books: Books) async throws {
        seats = try await session.replicate(Seats())
        self.books = books
        Task { [seats] in
            for await reversal in seats.reversals() {
                if let sale = reversal.command {
                    books.refunded.insert(sale.buyer)
                    books.refused.append(sale)
                } else {
                    books.complaints.append(reversal.reason)
                }
            }
            if let failure = seats.failure, failure.kind != .stopped {
                books.complaints.append("a replica stopped: \(failure)")
            }
        }
    }

    var owners: [Int: String] { seats.state.owners }

    func sell(_ sale: Seats.Sale) async -> Bool {
        let isFinal = sale.seat.isMultiple(of: 4)
        do {
            try await seats.submit(sale, requiringPrimary: isFinal, within: .seconds(2))
            if isFinal { books.guaranteed.append(sale) }
            return true
        } catch {
            if (error as? HuddleError)?.mayTakeEffect != true { books.refused.append(sale) }
            return false
        }
    }
}
