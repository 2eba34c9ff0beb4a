/// A running host of the `namespaces` backend.
///
/// A kill leaves its kernel running, which resets connections; a power cut does not.
struct NamespaceHost: AgentHandle {
    let channel: AgentChannel
    let plan: AgentPlan
    let links: SwitchHandle

    /// The words that run a command on the host.
    var entrance: [String] {
        // The channel's process is `unshare`, whose child is the first of the host's processes.
        let folder: String = "/proc/\(channel.processID)/ns"
        let namespaces: KeyValuePairs<String, String> = [
            "user": "user", "net": "net", "mount": "mnt", "uts": "uts", "ipc": "ipc",
            "pid": "pid_for_children",
        ]
        return ["nsenter", "--preserve-credentials"] + namespaces.map { "--\($0)=\(folder)/\($1)" }
            + ["--"] + (plan.host?.commandPrefix ?? [])
    }

    /// The variables of such a command, which shares the folder of the host's first program; a bare name is to be removed.
    var environment: [String] {
        ProgramSet.variables(of: plan, home: plan.home ?? "", program: 0).map { name, value in
            value.map { "\(name)=\($0)" } ?? name
        }
    }

    func send(_ command: AgentCommand) { channel.send(command) }

    func kill() async { await channel.kill() }

    func cutPower() async {
        await links.powerOff(plan.index)
        channel.cutPower()
    }
}
