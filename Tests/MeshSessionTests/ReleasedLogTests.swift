import MeshWire
import Testing

@testable import MeshConsensus
@testable import MeshSession

/// The expected digest comes from running this file in a checkout of 1.0.0, and must never change.
@Suite("A log that 1.0 has stored")
struct ReleasedLogTests {
    private static let members = [Bench.a, Bench.b, Bench.c]

    private var random = SeededGenerator(seed: 1)
    private var transcript: [UInt8] = []
    private var appended = 0

    @Test("appends, decisions, departures and merges give the same bytes as in 1.0")
    mutating func sameEffects() throws {
        for round in 0..<40 {
            var winner = Bench.joined(rules: .initial)
            run(round == 0 ? 2500 : draw(60), in: &winner, hasLargeEntries: round % 8 == 1)
            let base = winner.room
            var loser = winner
            loser.install([Bench.c], leader: Bench.c)
            winner.install([Bench.a, Bench.b])
            run(draw(30), in: &loser)
            run(draw(30), in: &winner)
            let branch = LosingBranch(
                base: round % 2 == 0 ? base : nil,
                state: loser.room,
                members: [Bench.c],
                buried: [],
                commands: []
            )
            let patch = try Self.firstVersion(of: winner.room.plan(branch).patch)
            transcript += patch
            winner.install(Self.members)
            winner.room.merge(patch, buried: [], at: winner.last)
            run(10, in: &winner)
            winner.install([Bench.d], leader: Bench.d, departed: Self.members)
            run(0, in: &winner)
        }
        #expect(appended > 2000)
        #expect(
            hexadecimal(transcript)
                == "511368aa6ea9e78d91f196dc51ed63e599f063fae4233181d176f001726caac8"
        )
    }

    /// Encodes a patch without values or conflicts as 1.0 did.
    private static func firstVersion(of patch: [UInt8]) throws -> [UInt8] {
        guard !patch.isEmpty else { return [] }
        let hasChanges = try !RoomPatch(decoding: patch, for: Bench().room).sessions.isEmpty
        // The lists of pages and tables and a flag follow the version; the lowest revision ends the changes.
        return [1] + patch.dropFirst(4).dropLast(hasChanges ? 30 : 6) + patch.suffix(6)
    }

    private mutating func run(_ count: Int, in bench: inout Bench, hasLargeEntries: Bool = false) {
        for _ in 0..<count {
            let other = bench.id(Self.members[draw(3)])
            let move = MoveID(participant: other, number: UInt64(draw(40)))
            let payload = [UInt8](repeating: 1, count: draw(hasLargeEntries ? 17_000 : 8))
            let command: RoomCommand =
                switch draw(30) {
                case 0: count > 100 ? .takeLead : .leave
                case 1, 2: .join(nonce: 0)
                case 3: .giveLead(to: other)
                case 4, 5: .refuseMove(move, note: "no")
                case 6..<12: .append(LogDraft(number: 1, answers: move, payload: payload))
                default: .append(LogDraft(number: random.next(), payload: payload))
                }
            let result = bench.apply(command, by: Self.members[draw(3)])
            if case .appended = result { appended += 1 }
            transcript += result.encoded
        }
        transcript = Bench.digest(transcript + bench.room.snapshot()).bytes
    }

    private mutating func draw(_ bound: UInt64) -> Int { Int(random.next() % bound) }
}
