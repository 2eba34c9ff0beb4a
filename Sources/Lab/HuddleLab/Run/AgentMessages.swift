import Foundation
import HuddleControl

/// The first line that `huddle lab agent` reads.
struct AgentRequest: Codable, Sendable {
    enum Role: Codable, Sendable {
        case node(AgentPlan)
        case command(CommandSupervisor.Request)
        case folder(FolderKeeper.Request)
        /// The switch between the hosts of these nodes.
        case links([AgentPlan])
        case host(AgentPlan)
        case exec(ExecProcess.Request)
    }

    /// Changes whenever runners and agents of different builds cannot work together.
    static let currentVersion: Int = 6
    /// This program under a name that `pkill huddle` misses, for the processes that clean up.
    static let anonymousProgram: String = "/proc/self/exe"

    let version: Int
    let role: Role

    init(_ role: Role) {
        version = Self.currentVersion
        self.role = role
    }
}

/// How the other nodes reach and recognize a node.
struct AgentContact: Codable, Sendable {
    let address: String
    let identity: [UInt8]
}

/// A sender that a partition cuts off from one node.
struct Blockage: Codable, Sendable {
    /// The partition's index in the timeline.
    let fault: Int
    let sender: Int
}

/// A node's view of the room.
struct ViewReport: Codable, Sendable {
    let epoch: String
    let leader: Int?
    let members: [Int]
    /// Whether the view has formed.
    var isUsable: Bool
    /// Whether the room's policy lets this side of a partition accept the workloads' writes.
    let isOnWritingSide: Bool

    var takesWrites: Bool { isUsable && isOnWritingSide }
}

/// What the runner tells an agent.
enum AgentCommand: Codable, Sendable {
    case readClock
    /// Enters the room that the ticket opens, or creates it, and waits until it has so many members.
    case connect([AgentContact], ticket: [UInt8]?, members: Int)
    /// Runs without a room, and says when a program wants one.
    case standBy
    /// Starts the servers, or the programs that the run waits for.
    case prepare(servers: Bool)
    /// Starts the workloads; `origin` is the start of the run on the agent's clock.
    case start(origin: Int64)
    /// Drops the packets of exactly these senders.
    case block([Blockage])
    case pause(seconds: Double)
    case setDiskFaults([DiskFault])
    /// Runs a command that prints the programs' own leader.
    case findLeader([String], fault: Int)
    /// Comes right before the end of the input, and makes that lose the unsynced writes.
    case cutPower
    case leave
    case report
}

/// Something that happened on a node; `time` is in seconds since the start of the run.
struct Record: Codable, Sendable {
    enum Event: Codable, Sendable {
        case ready(AgentContact)
        case clock(nanoseconds: Int64)
        case created(ticket: [UInt8])
        case joined
        case view(ViewReport)
        case sent(workload: Int, number: Int, to: Int)
        case received(workload: Int, number: Int, from: Int, isIntact: Bool)
        /// The node dropped this many more fast messages instead of sending them.
        case dropped(to: Int, count: Int)
        /// A partition has dropped a packet on this node, or a disk fault has failed a call.
        case blocked(fault: Int)
        case wrote(workload: Int, number: Int, key: String, isAcknowledged: Bool)
        /// A later incarnation found this write in a key of an earlier one, and deletes the key.
        case survived(key: String, number: Int)
        /// The writer's own replica has gone back to before a write that was acknowledged.
        case reverted(key: String)
        /// The totals of this incarnation by sender and phase, and the packets that partitions dropped.
        case links([[LinkTotals]], blocked: UInt64)
        /// One of the node's regular timers was this many seconds late.
        case stalled(seconds: Double)
        /// The answer to a request.
        case done(String)
        case file(FileBlock)
        case packet(PacketRecord)
        /// A packet that has reached the switch, on its way to this node.
        case frame(FrameRecord)
        /// The programs' packets that each partition has dropped on their way to this node.
        case programsBlocked(packets: UInt64, faults: [Int])
        /// The switch could not keep up, and has lost this many packets.
        case overloaded(drops: Int, missedCaptures: Int)
        /// The congestion control of the node's TCP workloads.
        case congestionControl(String)
        /// A program has connected to the node.
        case served
        /// A node that stood by is in the room, and takes its programs' requests.
        case serving
        /// What the `leader` command has printed before a fault.
        case namedLeader(String, fault: Int)
        case queue(bottleneck: Int, QueueLog)
        /// The kernel does not let the lab follow the programs' writes.
        case diskUnwatched(String)
        /// Why a power cut would keep some unsynced writes.
        case diskGap(String)
        /// A server has ended after a disk fault, and starts again.
        case serverGaveUp(program: Int)
        /// The lab's SIGTERM has killed the program, which therefore has no verdict of its own.
        case programCutShort(Int)
        case launched(program: Int)
        case programReady(Int, after: Double)
        /// All of the program's output has been reported.
        case programEnded(Int)
        /// A program has printed a line of JSON, at the time `since` at the earliest.
        case printed(String, program: Int, incarnation: Int, since: Double)
        /// The program has printed more JSON than the history takes.
        case historyCut(program: Int)
        /// Whole lines that the node's programs have printed.
        case output(Data)
        case sample(metric: String, value: Double, program: Int)
        case programFailed(Int, ProgramFailure)
        case state(numbers: [String: Int], conflicts: [String], digest: String)
        case failed(String)
        // The runner records the rest.
        case began(fault: Int)
        case ended(fault: Int)
    }

    let node: Int
    let time: Double
    let event: Event
}

/// A captured datagram.
struct PacketRecord: Codable, Sendable {
    /// The time on the agent's clock.
    let nanoseconds: Int64
    let peer: String
    let isOutgoing: Bool
    let verdict: String
    let bytes: Data
}

/// A captured IP packet, as its sender sent it.
struct FrameRecord: Codable, Sendable {
    let nanoseconds: Int64
    let sender: Int
    let verdict: String
    /// The sender's node captures its own packets, and can decrypt them.
    let isFromHuddle: Bool
    let bytes: Data
}

/// A part of a file of a program's, or one of its folders.
struct FileBlock: Codable, Sendable {
    /// Relative to the node's home.
    let path: String
    let mode: Int
    let offset: UInt64
    /// `nil` for a folder.
    let bytes: Data?
}

struct ProgramFailure: Codable, Sendable {
    let reason: String
    let lastLines: [String]
    /// Whether it failed before it had done anything.
    let isAtStart: Bool
}
