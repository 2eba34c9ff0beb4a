import Huddle
import HuddleConsole
import HuddleLab

/// `huddle lab`: selects the subcommand, and rejects the arguments of the others.
enum LabCommand {
    private static let running: [String] = [
        "--out", "--pcap", "--seed", "--backend", "--hosts", "--remote-huddle", "--ssh-config",
    ]
    private static let forms: [String: (operands: String, options: [String])] = [
        "sweep": ("", running + ["--loss", "--rtt", "--rate", "--duration", "--compare"]),
        "new": ("FILE", []),
        "check": ("FILE", []),
        "run": ("FILE", running + ["--allow-programs"]),
        "hunt": (
            "FILE",
            running.filter { $0 != "--pcap" } + ["--allow-programs", "--runs", "--for", "--jobs"]
        ),
        "diff": ("DIR DIR", ["--fail-over", "--strict", "--metrics"]),
        "relay": ("", ["--listen", "--to", "--fault", "--direction", "--seed"]),
        "exec": ("CONDITIONS...", ["--direction", "--seed"]),
        "judge": ("set|register FILE", []),
        "hosts": ("NAME...", ["--out", "--seed"]),
        "agent": ("", ["--remote"]),
    ]

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let verb: String = invocation.operands[0]
        let (operands, options): (String, [String]) = forms[verb] ?? ("", [])
        if let foreign = invocation.values.keys.sorted().first(where: {
            $0 != "--json" && !options.contains($0)
        }) {
            throw .usage("'huddle lab \(verb)' does not take \(foreign)", command: "lab")
        }
        let count: Int = invocation.operands.count - 1
        guard
            count == operands.split(separator: " ").count || verb == "new" && count == 0
                || operands.hasSuffix("...")
        else {
            throw .usage(
                "'huddle lab \(verb)' takes \(operands.isEmpty ? "only options" : operands)",
                command: "lab"
            )
        }
        switch verb {
        case "sweep": return try await SweepCommand.run(invocation)
        case "new": try ExperimentFile.create(invocation.operands.dropFirst().first)
        case "check": try ExperimentFile.check(invocation)
        case "run": return try await ExperimentCommand.run(invocation)
        case "hunt": return try await HuntCommand.run(invocation)
        case "diff": return try DiffCommand.run(invocation)
        case "relay": return try await RelayCommand.run(invocation)
        case "exec": try ExecCommand.run(invocation)
        case "judge": return try JudgeCommand.run(invocation)
        case "hosts":
            guard let logs = invocation.value("--out") else {
                throw .usage(
                    "'huddle lab hosts' needs --out DIR for the hosts' logs",
                    command: "lab"
                )
            }
            Signals.release()
            var session: HostSession = try HostSession(
                names: Array(invocation.operands.dropFirst()),
                logs: RunDirectory(logs),
                seed: try invocation.number("--seed", in: 0...UInt64.max) ?? 1
            )
            try await session.run()
        default:
            try await AgentProcess.run(isRemote: invocation.has("--remote"), version: Usage.version)
        }
        return ExitCode.success
    }
}
