import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshFaults
import MeshNet
import MeshWire
import Synchronization

/// The process that owns a run's user namespace, its hosts' networks and the switch between them.
///
/// The kernel removes all of these with their last process, so nothing has to be cleaned up.
enum SwitchProcess {
    enum Command: Codable, Sendable {
        /// Gives a node a host, unless it has one; the answer is the path of its network namespace.
        case powerOn(Int)
        /// Cuts a host's cable, and forgets its kernel's state.
        case powerOff(Int)
        case start(origin: Int64)
        case block([Blockage], toward: Int)
        case impair([NodePair], conditions: String, traces: [TraceFile])
        case exemptRoom(Bool)
        /// Is answered once all earlier commands have taken effect.
        case flush
        case report
    }

    /// Keeps the last captures before the answer to `report`.
    private static let captureLock: Mutex<Void> = Mutex(())

    static func run(_ plans: [AgentPlan], input: LineReader) throws(Failure) {
        HostNetwork.silenceOwnPorts()
        let links: PacketSwitch
        do {
            links = try PacketSwitch(plans)
        } catch {
            throw Failure("lab", "\(error)")
        }
        if plans.contains(where: \.capturesPackets) {
            onThread {
                while true {
                    sendCaptures(of: links)
                    usleep(20_000)
                }
            }
        }
        var hosts: [Int: HostNetwork] = [:]
        var lastInterface: Int32 = 100
        var input: LineReader = input
        while let command = input.next(Command.self) {
            switch command {
            case .powerOn(let node):
                lastInterface += 1
                let host: HostNetwork =
                    if let known = hosts[node] { known } else {
                        try HostNetwork(
                            node: node,
                            of: plans.count,
                            interface: lastInterface,
                            usesECN: plans[node].usesECN
                        )
                    }
                hosts[node] = host
                links.connect(node, to: host.interface)
                answer(host.path)
            case .powerOff(let node):
                links.connect(node, to: nil)
                hosts[node] = nil
                answer("")
            case .start(let origin): links.start(at: Instant(nanoseconds: origin))
            case .block(let blockages, let node):
                links.block(blockages, toward: node).forEach(AgentProcess.emit)
            case .impair(let pairs, let text, let traces):
                links.impair(
                    pairs,
                    with: (try? TraceLibrary(traces).parse(text))?.conditions ?? LinkConditions()
                )
                answer("")
            case .exemptRoom(let isExempt):
                links.exemptRoom(isExempt)
                answer("")
            case .flush: answer("")
            case .report:
                links.finish().forEach(AgentProcess.emit)
                sendCaptures(of: links)
                answer("")
            }
        }
    }

    private static func sendCaptures(of links: PacketSwitch) {
        captureLock.withLock { _ in links.takeCaptures().forEach(AgentProcess.emit) }
    }

    private static func answer(_ text: String) {
        AgentProcess.emit(Record(node: 0, time: -1, event: .done(text)))
    }
}

/// The runner's end of a ``SwitchProcess``.
struct SwitchHandle: Sendable {
    private let channel: AgentChannel

    init(_ plans: [AgentPlan], output: @escaping @Sendable (Record) -> Void) throws(Failure) {
        channel = try AgentChannel(
            ["unshare", "--user", "--map-root-user", "--net", executable, "lab", "agent"],
            role: .links(plans),
            nodes: 0...plans.count - 1,
            subject: "the switch",
            output: output
        )
    }

    /// Returns the command that runs the words after it in a node's network.
    func powerOn(_ node: Int) async throws(Failure) -> [String] {
        [
            "nsenter", "--preserve-credentials", "--user=/proc/\(channel.processID)/ns/user",
            "--net=\(try await ask(.powerOn(node)))",
        ]
    }

    /// A switch that has failed ends the run by its own record.
    func powerOff(_ node: Int) async { _ = try? await ask(.powerOff(node)) }

    func start(at origin: Instant) {
        channel.write(SwitchProcess.Command.start(origin: origin.nanoseconds))
    }

    func block(_ blockages: [Blockage], toward node: Int) {
        channel.write(SwitchProcess.Command.block(blockages, toward: node))
    }

    func impair(
        _ pairs: [NodePair],
        _ conditions: String,
        traces: [TraceFile]
    ) async throws(Failure) {
        _ = try await ask(.impair(pairs, conditions: conditions, traces: traces))
    }

    /// Lets Huddle's own packets bypass the links, or ends that.
    func exemptRoom(_ isExempt: Bool) async throws(Failure) {
        _ = try await ask(.exemptRoom(isExempt))
    }

    /// Waits until the links are as they were told to be.
    func flush() async throws(Failure) { _ = try await ask(.flush) }

    /// Waits until the switch has reported what its links have done.
    func report() async throws(Failure) { _ = try await ask(.report) }

    func close() async { await channel.kill() }

    private func ask(_ command: SwitchProcess.Command) async throws(Failure) -> String {
        channel.write(command)
        return try await channel.reply()
    }
}
