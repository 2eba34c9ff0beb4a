import Huddle
import HuddleConsole
import MeshNet
import MeshWire

/// How to start agents on other machines.
package struct RemoteHosts: Sendable {
    /// SSH destinations, which the nodes are assigned to in turn.
    let names: [String]
    /// The path of `huddle` on those machines, quoted for their shell.
    let command: String
    let configurationFile: String?

    package init(names: [String], command: String, configurationFile: String?) {
        (self.names, self.command, self.configurationFile) = (names, command, configurationFile)
    }

    fileprivate func name(of node: Int) -> String { names[node % names.count] }

    fileprivate func agentCommand(node: Int) -> [String] {
        ["ssh"] + (configurationFile.map { ["-F", $0] } ?? [])
            + [
                "-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o",
                "ServerAliveInterval=5",
            ]
            + ["--", name(of: node), "\(command) lab agent --remote"]
    }
}

/// A backend whose nodes are processes, in real time.
protocol RealBackend: Backend {}

extension RealBackend {
    var now: Instant { SystemClock.now() }

    func sleep(for duration: Duration) async {
        try? await Task.sleep(for: duration, tolerance: .zero)
    }

    func identitySeed(of node: Int) -> [UInt8] { (0..<32).map { _ in .random(in: 0...255) } }
}

/// Runs each node as `huddle lab agent`, here or through `ssh`.
struct ProcessBackend: RealBackend {
    let hosts: RemoteHosts?
    let homes: NodeHomes

    func launch(
        _ plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> any AgentHandle {
        var plan: AgentPlan = plan
        let remote: [String]? = hosts?.agentCommand(node: plan.index)
        let place: String = hosts.map { " on \($0.name(of: plan.index))" } ?? ""
        if plan.isDurable || !plan.programs.isEmpty {
            plan.home = try await homes.path(
                for: plan,
                through: remote ?? [AgentRequest.anonymousProgram, "lab", "agent"],
                place: place
            )
        }
        return try AgentChannel(
            remote ?? [executable, "lab", "agent"],
            role: .node(plan),
            nodes: plan.index...plan.index,
            subject: "its process" + place,
            output: output
        )
    }
}
