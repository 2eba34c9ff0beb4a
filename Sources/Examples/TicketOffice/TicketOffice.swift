import Foundation
import Huddle

/// A counter of a ticket office.
///
/// Run one beside `huddle up` on each machine, and type "12 ada" or "list".
///
/// Its fault test is `Tests/ApplicationTests/TicketOffice`.
@main
enum TicketOffice {
    static func main() async {
        do {
            let session: Session = try await Room.current().standingSession("tickets")
            let seats: Replicated<Seats> = try await session.replicate(Seats())
            Task { await announceReversals(of: seats) }
            say("open; type SEAT NAME, or list")
            for await line in inputLines() {
                say(await answer(line, with: seats))
                if let failure = seats.failure { throw failure }
            }
            await session.node.stop()
        } catch {
            FileHandle.standardError.write(Data("TicketOffice: \(error)\n".utf8))
            exit(1)
        }
    }

    private static func answer(_ line: String, with seats: Replicated<Seats>) async -> String {
        let words: [Substring] = line.split(separator: " ", maxSplits: 1)
        do {
            if words == ["list"] {
                let owners: [Int: String] = try await seats.current().owners
                let sales: [String] = owners.sorted { $0.key < $1.key }.map {
                    "\($0) \($1.debugDescription)"
                }
                return "seats: " + sales.joined(separator: ", ")
            }
            guard words.count == 2, let seat = Int(words[0]) else {
                return "type SEAT NAME, or list"
            }
            try await seats.submit(Seats.Sale(seat: seat, buyer: String(words[1])))
            return "sold"
        } catch let error as HuddleError where error.mayTakeEffect {
            return "unknown, try again: \(error)"
        } catch {
            return "failed: \(error)"
        }
    }

    private static func announceReversals(of seats: Replicated<Seats>) async {
        for await reversal in seats.reversals() {
            let buyers: String =
                reversal.command?.buyer.debugDescription ?? "up to \(reversal.count) buyers"
            say("refund \(buyers): \(reversal.reason)")
        }
    }

    /// Reads on a thread of its own, because `readLine` blocks.
    private static func inputLines() -> AsyncStream<String> {
        AsyncStream { lines in
            Thread.detachNewThread {
                while let line = readLine() { lines.yield(line) }
                lines.finish()
            }
        }
    }

    private static func say(_ line: String) {
        FileHandle.standardOutput.write(Data("\(line)\n".utf8))
    }
}
