import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleLab
import HuddleMeasurement
import MeshFaults
import MeshNet
import MeshWire

/// `huddle lab relay`: impairs another program's UDP traffic.
enum RelayCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard let listen = try invocation.address("--listen"),
            let server = try invocation.address("--to")
        else { throw .usage("'huddle lab relay' needs --listen and --to", command: "lab") }
        let isWildcard: Bool = listen == .any(listen.isIPv4 ? .ipv4 : .ipv6, port: server.port)
        guard listen != server, !isWildcard || !server.isLoopback else {
            throw .usage("--to must not lead back to the relay", command: "lab")
        }
        var rules: FaultRules = FaultRules(
            seed: try invocation.number("--seed", in: 0...UInt64.max) ?? 1
        )
        let direction: FaultDirection =
            try invocation.choice("--direction", FaultDirection.init) ?? .both
        let conditions: LinkConditions = try invocation.faultConditions() ?? LinkConditions()
        for side in [FaultDirection.outgoing, .incoming] where direction.includes(side) {
            rules.add(FaultRule(conditions, peer: .address(server), direction: side))
        }
        let relay: Relay
        do {
            relay = try Relay(listen: listen, server: server, rules: rules)
            try await relay.start()
        } catch {
            throw Failure("system", "cannot listen at \(listen): \(error)")
        }
        Terminal.log("relaying \(listen) to \(server); press Ctrl-C to stop and see the counts")
        let ending: Ending = Ending()
        ending.followSignals()
        let code: Int32 = await ending.wait()
        var list: FaultList = await FaultList(relay.rules.entries, members: [], now: .zero)
        if case let count = await relay.unsentCount, count > 0 {
            list.warnings = [
                "\(count) packets were dropped, because the system refused to send them"
            ]
        }
        for warning in list.warnings ?? [] { FaultCommand.warn(warning) }
        let lines: [String] = (list.active ?? []).map {
            "\(FaultCommand.summary($0))\n    \(FaultCommand.realized($0))"
        }
        Terminal.print(
            invocation.wantsJSON ? JSON(encoding: list).description : lines.joined(separator: "\n")
        )
        return code
    }
}
