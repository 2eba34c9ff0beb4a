import Foundation
import MeshWire
import Synchronization

/// Collects the records of all agents, and keeps the current facts that the runner waits for.
final class Recorder: Sendable {
    /// What is known about the current incarnation of a node.
    struct Status {
        var incarnation: Int = 0
        /// Whether the runner has ended this incarnation.
        var isDown: Bool = false
        var contact: AgentContact?
        /// The last reading of the agent's clock, and its time of arrival.
        var clock: (remote: Int64, local: Instant)?
        var hasJoined: Bool = false
        var isServing: Bool = false
        /// The last answer of the `leader` command, and the fault that it was for.
        var namedLeader: (text: String, fault: Int)?
        /// The programs that are ready or have failed.
        var settledPrograms: Set<Int> = []
        var programFailures: [Int: ProgramFailure] = [:]
        /// The end of the programs' output, which may show why one is not ready.
        var lastOutput: Data = Data()
        var leader: Int?
        var hasReported: Bool = false
        var failure: String?
    }

    struct State {
        var nodes: [Status]
        var records: [Record] = []
        var linkReports: [[Int]: Int] = [:]
        var ticket: [UInt8]?
        /// Whether a program has connected to a node.
        var isRoomWanted: Bool = false
        /// The number of messages and writes that have completed.
        var activity: Int = 0
        /// Whether the run is over; a server may then fail because its peers are being killed.
        var isOver: Bool = false
    }

    /// Stands for the incarnation in the records of the runner and the switch.
    static let outsider: Int = -1

    let state: Mutex<State>

    init(nodeCount: Int) {
        state = Mutex(State(nodes: Array(repeating: Status(), count: nodeCount)))
    }

    var nodes: [Status] { state.withLock { $0.nodes } }

    func add(_ record: Record, incarnation: Int, now: Instant) {
        state.withLock { state in
            let node: Int = record.node
            let isCurrent: Bool =
                state.nodes[node].incarnation == incarnation && !state.nodes[node].isDown
            switch record.event {
            case .ready(let contact): state.nodes[node].contact = contact
            case .clock(let reading): state.nodes[node].clock = (reading, now)
            case .created(let ticket): return state.ticket = ticket
            case .failed(let message):
                if isCurrent || incarnation == Self.outsider {
                    state.nodes[node].failure = state.nodes[node].failure ?? message
                }
            case .joined: state.nodes[node].hasJoined = true
            case .serving: state.nodes[node].isServing = true
            case .served: state.isRoomWanted = true
            case .namedLeader(let text, let fault): state.nodes[node].namedLeader = (text, fault)
            case .view(let view):
                guard isCurrent else { return }
                state.nodes[node].leader = view.leader
            case .state: state.nodes[node].hasReported = true
            case .sent, .received, .wrote: state.activity += 1
            case .links:
                // Each report replaces the previous one of its incarnation.
                if let index = state.linkReports[[node, incarnation]] {
                    return state.records[index] = record
                }
                state.linkReports[[node, incarnation]] = state.records.count
            case .done, .file, .packet, .frame: return
            case .output(let data):
                return state.nodes[node].lastOutput = Data(
                    (state.nodes[node].lastOutput + data.suffix(1000)).suffix(1000)
                )
            case .programReady(let number, _): state.nodes[node].settledPrograms.insert(number)
            case .programFailed(let number, let failure):
                guard !state.isOver else { return }
                state.nodes[node].settledPrograms.insert(number)
                state.nodes[node].programFailures[number] = failure
            case .dropped, .blocked, .survived, .reverted, .stalled, .launched, .printed,
                .historyCut, .sample, .began, .ended, .programEnded, .programsBlocked, .overloaded,
                .congestionControl, .queue, .diskUnwatched, .diskGap, .serverGaveUp,
                .programCutShort:
                break
            }
            state.records.append(record)
        }
    }
}
