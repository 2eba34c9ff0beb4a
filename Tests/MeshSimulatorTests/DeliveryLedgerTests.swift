import MeshMessaging
import MeshSimulator
import MeshWire
import Testing

@testable import MeshSession

@Suite("The delivery ledger finds planted faults")
struct DeliveryLedgerTests {
    private let sender = participant(1)
    private let reader = participant(2)
    private let newcomer = participant(3)

    private static func participant(_ number: UInt64) -> Participant {
        Participant(
            id: ParticipantID(words: (number, number)),
            number: UInt32(number),
            process: ProcessID(
                nodeID: NodeID(words: (number, 0, 0, 0)),
                incarnation: 1,
                tag: number
            ),
            joinedAt: .zero,
            isPresent: true
        )
    }

    /// Returns a ledger in which message 1 went to the reader, and message 2 also to the newcomer.
    private func ledger() -> DeliveryLedger {
        var ledger = DeliveryLedger()
        ledger.send(1, on: "a", from: sender, to: [reader], isBroadcast: true)
        ledger.send(2, on: "a", from: sender, to: [reader, newcomer], isBroadcast: true)
        return ledger
    }

    @Test("a duplicate, a reordering and a wrong sender")
    func reading() throws {
        var ledger = ledger()
        #expect(throws: Violation.self) { try ledger.read(2, from: newcomer, by: reader.id) }
        try ledger.read(2, from: sender, by: reader.id)
        #expect(throws: Violation.self) { try ledger.read(2, from: sender, by: reader.id) }
        #expect(throws: Violation.self) { try ledger.read(1, from: sender, by: reader.id) }
    }

    @Test("a confirmed message is owed even after a leave or its sender's crash")
    func loss() throws {
        var ledger = ledger()
        ledger.noteDeparture(reader.id)
        ledger.noteCrash(sender.process)
        try ledger.finish()
        try ledger.finish(1, withReceipts: false)
        #expect(throws: Violation.self) { try ledger.finish() }
        ledger.noteCrash(reader.process)
        try ledger.finish()
    }

    @Test("a message for a process that left unheard may wait, but must be reported")
    func unheardExit() throws {
        var ledger = DeliveryLedger()
        ledger.send(1, on: "a", from: sender, to: [reader], isBroadcast: true)
        #expect(ledger.obstacle(stayersOnly: true) != nil && ledger.messageAwaitingGrace == nil)
        ledger.noteExit(reader.process)
        #expect(ledger.obstacle(stayersOnly: true) == nil && ledger.messageAwaitingGrace != nil)
        #expect(throws: Violation.self) { try ledger.finish() }
        ledger.fail(1, for: nil, .left)
        try ledger.finish()
    }

    @Test("a false receipt, and a failure without a cause")
    func reports() throws {
        var ledger = ledger()
        #expect(throws: Violation.self) { try ledger.finish(1, withReceipts: true) }
        ledger.fail(1, for: nil, .peerLost)
        ledger.fail(2, for: nil, .expired)
        #expect(throws: Violation.self) { try ledger.finish() }
        ledger.noteLostLink([sender.process.nodeID, reader.process.nodeID])
        try ledger.finish()
    }

    @Test("a snapshot that lacks an earlier message, or whose messages are repeated")
    func snapshots() throws {
        var ledger = ledger()
        func restore(_ state: Set<UInt64>) throws {
            try ledger.restore(
                state,
                from: reader.id,
                at: newcomer.id,
                exact: [sender.id],
                sentBefore: 2
            )
        }
        #expect(throws: Violation.self) { try restore([2]) }
        try restore([1, 2])
        #expect(throws: Violation.self) { try ledger.read(2, from: sender, by: newcomer.id) }
    }
}
