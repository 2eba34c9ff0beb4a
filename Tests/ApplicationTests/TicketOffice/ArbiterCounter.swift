import Foundation
import Huddle

@testable import TicketOffice

/// The same office, written directly on the log and the arbiter.
@MainActor
final class ArbiterCounter: Counter {
    /// The sales that one machine has seen; it survives restarts.
    @MainActor
    final class CashBook {
        var owners: [Int: String] = [:]
    }

    private struct Ticket: Codable {
        let sale: Seats.Sale
        /// What the arbiter saw.
        ///
        /// A counter starts from it after a gap, and otherwise compares.
        let before: [Int: String]
    }

    /// The log then keeps 16 tickets, so that a short partition outgrows it.
    private static let ticketBytes = 16_000

    private(set) var owners: [Int: String] = [:]
    private var tickets: [(entry: LogEntry, seat: Int)] = []
    private var nextIndex: UInt64 = 0
    private let session: Session
    private let books: Books
    private let cashBook: CashBook

    init(
        _ session: Session,
        books: Books,
        cashBook: CashBook,
        dawdle: @escaping @MainActor () async -> Void
    ) {
        self.session = session
        self.books = books
        self.cashBook = cashBook
        Task {
            while (try? await session.join()) != nil {
                let changes = await session.log.changes()
                owners = [:]
                tickets = []
                nextIndex = 0
                try apply(changes.drain())
                await session.arbiter.decide { @MainActor move in
                    let decision = (try? self.decide(move)) ?? .refuse("not a sale")
                    await dawdle()
                    return decision
                }
                var iterator = changes.makeAsyncIterator()
                while let batch = await iterator.nextBatch() { try apply(batch) }
            }
        }
    }

    func sell(_ sale: Seats.Sale) async -> Bool {
        guard
            (try? await session.arbiter.propose(
                Array(JSONEncoder().encode(sale)),
                within: .seconds(2)
            )) != nil
        else { return false }
        cashBook.owners[sale.seat] = sale.buyer
        return true
    }

    private func decide(_ move: Move) throws -> MoveDecision {
        let sale = try JSONDecoder().decode(Seats.Sale.self, from: Data(move.payload))
        guard owners[sale.seat] == nil else { return .refuse("taken") }
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        let ticket = Array(try encoder.encode(Ticket(sale: sale, before: owners)))
        return .accept(
            ticket + Array(repeating: UInt8(ascii: " "), count: Self.ticketBytes - ticket.count)
        )
    }

    private func apply(_ changes: [LogChange]) throws {
        for change in changes {
            switch change {
            case .pending: break
            case .confirmed(let entry): try append(entry)
            case .rolledBack(let ids):
                for (entry, seat) in tickets where ids.contains(entry.id) {
                    owners[seat] = nil
                    nextIndex = min(nextIndex, entry.index)
                }
                tickets.removeAll { ids.contains($0.entry.id) }
            }
        }
        for (seat, buyer) in cashBook.owners where owners[seat] != buyer {
            books.refunded.insert(buyer)
        }
        cashBook.owners = owners
    }

    private func append(_ entry: LogEntry) throws {
        let ticket = try JSONDecoder().decode(Ticket.self, from: Data(entry.payload))
        if entry.index != nextIndex {
            owners = ticket.before
            tickets = []
        }
        if owners != ticket.before {
            books.complaints.append(
                "a replica and the arbiter disagree before entry \(entry.index)"
            )
        }
        owners[ticket.sale.seat] = ticket.sale.buyer
        tickets.append((entry, ticket.sale.seat))
        nextIndex = entry.index + 1
    }
}
