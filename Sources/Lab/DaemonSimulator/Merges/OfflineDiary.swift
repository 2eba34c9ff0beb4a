import Huddle
import MeshWire
import Synchronization

/// Submits mergeable commands of up to 16 kB to a state machine, which must apply each acknowledged one once.
final class OfflineDiary: Workload {
    private struct Diary: ReplicableState {
        struct Entry: Codable {
            let number: Int
            let text: String
        }

        var numbers: [Int] = []

        mutating func apply(_ entry: Entry) { numbers.append(entry.number) }
    }

    /// The replica of one process.
    private final class Author: Sendable {
        let state: Mutex<(replica: Replicated<Diary>?, isBusy: Bool, acknowledged: [Int])> = Mutex(
            (nil, false, [])
        )

        func submit(_ entry: Diary.Entry, in room: Room) async {
            var replica: Replicated<Diary>? = state.withLock { $0.replica }
            if replica?.failure != nil || replica == nil {
                replica = try? await OfflineDiary.open(in: room)
            }
            let isAcknowledged: Bool = (try? await replica?.submit(entry, mergeable: true)) != nil
            state.withLock { [replica] in
                $0.replica = replica
                $0.isBusy = false
                if isAcknowledged { $0.acknowledged.append(entry.number) }
            }
        }
    }

    private let ledger: Ledger
    private let entryBytes: Int
    private var authors: [(stay: Stay, author: Author)] = []
    private var count: Int = 0

    init(ledger: Ledger) {
        self.ledger = ledger
        entryBytes = ledger.pick([10, 1000, 16000]) ?? 10
    }

    var isSettled: Bool {
        authors.allSatisfy { !$0.stay.isCurrent || !$0.author.state.withLock(\.isBusy) }
    }

    func act(on machine: Machine) async {
        guard ledger.happens(0.2), let stay = machine.stay, let room = await machine.node?.room
        else { return }
        if !authors.contains(where: { $0.stay === stay }) { authors.append((stay, Author())) }
        guard let author = authors.last(where: { $0.stay === stay })?.author,
            !author.state.withLock({ exchange(&$0.isBusy, with: true) })
        else { return }
        count += 1
        let entry: Diary.Entry = Diary.Entry(
            number: count,
            text: String(repeating: "x", count: entryBytes)
        )
        ledger.note("\(machine.name) submits entry \(count)")
        Task { await author.submit(entry, in: room) }
    }

    func check(in room: Room, _ outcome: MergeOutcomes) async {
        guard let replica = try? await Self.open(in: room),
            let kept = try? replica.recover(from: outcome.conflicts)
        else { return ledger.require(false, .merges, "the state machine does not open") }
        let applied: [Int] = replica.state.numbers
        let present: Set<Int> = Set(
            applied + kept.commands.map(\.number) + kept.states.flatMap(\.numbers)
        )
        let lost: [Int] = authors.flatMap { $0.author.state.withLock(\.acknowledged) }.filter {
            !present.contains($0)
        }
        ledger.require(lost.isEmpty, .merges, "the acknowledged entries \(lost) are nowhere")
        ledger.require(Set(applied).count == applied.count, .merges, "an entry was applied twice")
    }

    private static func open(in room: Room) async throws -> Replicated<Diary> {
        try await room.standingSession("diary").replicate(Diary())
    }
}
