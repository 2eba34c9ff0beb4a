import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// What the clients of one run share: the checkers, and a source of unique numbers.
final class ClientRecords {
    var ledger: DeliveryLedger = DeliveryLedger()
    var fast: FastFreshness = FastFreshness()
    var participants: [SimulatedParticipant] = []
    /// The first violation that a client or its process found.
    var violation: Violation?
    /// Set at the heal, after which readers are no longer slow.
    var isHurried: Bool = false
    /// The steps that large payloads still justify, beyond the usual bound.
    var transferAllowance: Int = 0
    /// The excused acknowledgments on their way to each node, which arrive even if it restarts.
    var awaitedAcknowledgments: [NodeID: Int] = [:]
    /// The large messages that remain to be sent; they are few because they dominate a run's time.
    var largeSizes: [Int]
    private(set) var lastNumber: UInt64 = 0
    /// Whether the run sends 16 MiB, which a lossy link may not carry within the limit of a heal.
    let sendsLargest: Bool

    init(seed: UInt64) {
        sendsLargest = seed % 64 == 7
        largeSizes = seed % 8 == 3 ? [1_200_000, 1_200_000] : []
        if sendsLargest { largeSizes = [OutboundMessage.byteLimit - ProbeMessage.headerBytes] }
    }

    func takeNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    /// Describes a latest value that a participant has not received.
    var staleValue: String? {
        let stayers: [SimulatedParticipant] = participants.filter { ledger.hasStayed($0.identity) }
        for author in stayers {
            for other in stayers
            where other !== author && other.session == author.session
                && other.latest[author.identity.id] != author.latest[author.identity.id]
            {
                return "\(other.identity.id) lacks the latest value of \(author.identity.id)"
            }
        }
        return nil
    }
}

/// A client's commands for the engine, and the calls that await an answer.
final class ClientCalls {
    enum Call {
        case send([UInt64], withReceipts: Bool)
        case state(SimulatedParticipant)
        case move([UInt8])
        case load(ContentID)
        case submit(RoomCommand)
        case fastSend
    }

    static let invariant: String = "every call finishes once"
    /// Lower request numbers belong to the run.
    static let firstRequest: RequestID = 1 << 40

    var commands: [MeshEngine.Command] = []
    private(set) var pending: [RequestID: Call] = [:]
    private var lastRequest: RequestID = firstRequest

    /// Queues a command; without `call`, no answer is expected.
    func start(_ call: Call?, _ command: (RequestID) -> MeshEngine.Command) {
        lastRequest += 1
        pending[lastRequest] = call
        commands.append(command(lastRequest))
    }

    func takeCommands() -> [MeshEngine.Command] { exchange(&commands, with: []) }

    func submit(_ command: RoomCommand, in session: SessionID) {
        start(.submit(command)) {
            .submit($0, command, session: session, level: .majority)
        }
    }

    @discardableResult
    func finish(_ request: RequestID) throws(Violation) -> Call {
        guard let call = pending.removeValue(forKey: request) else {
            throw Violation(Self.invariant, "request \(request) finished twice")
        }
        return call
    }
}
