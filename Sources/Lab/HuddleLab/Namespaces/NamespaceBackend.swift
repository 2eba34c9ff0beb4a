import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import Synchronization

/// Runs each node as a host of its own, all of whose IP traffic crosses a ``PacketSwitch``.
final class NamespaceBackend: RealBackend {
    /// The agent is the first process of its PID namespace, so the kernel ends all others with it.
    private static let isolation: [String] = [
        "unshare", "--uts", "--ipc", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
    ]
    /// Takes the home, the host's name, a process ID, a folder for shared memory, and the command.
    ///
    /// No resolver of this machine may see a name. A restart gets new process IDs, because a server takes a
    /// process with the ID from its stale lock file for another copy of itself.
    private static let setup: String = """
        mount -n --bind "$1/hosts" /etc/hosts
        [ ! -e /etc/nsswitch.conf ] || mount -n --bind "$1/nsswitch.conf" /etc/nsswitch.conf
        [ ! -d /run/nscd ] || mount -n -t tmpfs none /run/nscd
        mount -n -t sysfs none /sys 2>/dev/null || true
        hostname "$2"
        { echo "$3" >/proc/sys/kernel/ns_last_pid; } 2>/dev/null || true
        [ -z "$4" ] || [ ! -d /dev/shm ] || { mkdir -p "$4"; mount -n --bind "$4" /dev/shm; }
        shift 4
        exec "$@"
        """
    private static let isSupported: Atomic<Bool> = Atomic(false)

    private let homes: NodeHomes
    private let links: Mutex<SwitchHandle?> = Mutex(nil)

    init(homes: NodeHomes) { self.homes = homes }

    func startSwitch(
        for plans: [AgentPlan],
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> SwitchHandle? {
        try Self.checkSupport()
        let handle: SwitchHandle = try SwitchHandle(plans, output: output)
        links.withLock { $0 = handle }
        return handle
    }

    func launch(
        _ plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> any AgentHandle {
        try await startHost(plan, as: AgentRequest.Role.node, output: output)
    }

    /// Gives a host power, unless it has that, and starts its agent.
    func startHost(
        _ plan: AgentPlan,
        as role: (AgentPlan) -> AgentRequest.Role,
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> NamespaceHost {
        guard let links = links.withLock({ $0 }) else {
            preconditionFailure("the runner starts the switch before any node")
        }
        var plan: AgentPlan = plan
        let home: String = try await homes.path(
            for: plan,
            through: [AgentRequest.anonymousProgram, "lab", "agent"]
        )
        plan.home = home
        plan.port = HostAddress.huddlePort
        plan.host = AgentPlan.Host(commandPrefix: Self.commandPrefix)
        if plan.incarnation == 0 { try Self.writeNames(plan.names, to: RunDirectory(home)) }
        // Killed servers leave their shared memory behind, so it is in the home, unless that would hide files.
        let wouldHide: Bool = [home, executable, plan.workingFolder].contains {
            URL(filePath: $0).resolvingSymlinksInPath().path.hasPrefix("/dev/shm")
        }
        let settings: [String] = [
            home, plan.name, "\(plan.incarnation % 30 * 1000 + 100)",
            wouldHide ? "" : "\(home)/shm",
        ]
        let agent: AgentChannel = try AgentChannel(
            try await links.powerOn(plan.index) + Self.isolation
                + ["sh", "-ec", Self.setup, "sh"] + settings + [executable, "lab", "agent"],
            role: role(plan),
            nodes: plan.index...plan.index,
            output: output
        )
        return NamespaceHost(channel: agent, plan: plan, links: links)
    }

    /// The lab is root in its user namespace, but some servers refuse to run as root.
    static var commandPrefix: [String] {
        geteuid() == 0
            ? [] : ["unshare", "--map-user=\(geteuid())", "--map-group=\(getegid())", "--"]
    }

    private static func writeNames(_ names: [String], to home: RunDirectory) throws(Failure) {
        let hosts: [String] = names.enumerated().map { "\(HostAddress(node: $0).ipv4) \($1)\n" }
        try home.write("127.0.0.1 localhost\n::1 ip6-localhost\n" + hosts.joined(), to: "hosts")
        let own: String = (try? String(contentsOfFile: "/etc/nsswitch.conf", encoding: .utf8)) ?? ""
        let others: [Substring] = own.split(separator: "\n").filter { !$0.hasPrefix("hosts:") }
        try home.write((others + ["hosts: files\n"]).joined(separator: "\n"), to: "nsswitch.conf")
    }

    /// Tries once what every run needs, so that a machine that forbids it gets one clear error.
    static func checkSupport() throws(Failure) {
        guard !isSupported.load(ordering: .relaxed) else { return }
        let search: String = """
            for tool in unshare nsenter ip mount hostname; do
                command -v $tool || { echo $tool >&2; exit 1; }
            done
            """
        if let tool = try runScript(search, under: []) {
            throw Failure(
                "unsupported",
                "the namespaces backend needs the program '\(tool)'",
                hint:
                    "on Debian or Ubuntu, run: sudo apt-get install iproute2 util-linux mount hostname",
                exit: ExitCode.unsupported
            )
        }
        let trial: String = """
            ip link add name eth0 type veth peer name port0
            mount -n --bind /etc/hosts /etc/hosts
            \((commandPrefix + ["true"]).joined(separator: " "))
            """
        let prefix: [String] = ["unshare", "--user", "--map-root-user", "--net"] + isolation
        if let error = try runScript(trial, under: prefix) {
            throw Failure(
                "unsupported",
                "this machine forbids the user namespaces that the namespaces backend needs (\(error.printable))",
                hint: """
                    on Ubuntu 24.04, run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
                            elsewhere, the sysctls user.max_user_namespaces and kernel.unprivileged_userns_clone must not be 0
                            in Docker, add: --security-opt seccomp=unconfined --security-opt apparmor=unconfined --security-opt systempaths=unconfined
                    """,
                exit: ExitCode.unsupported
            )
        }
        isSupported.store(true, ordering: .relaxed)
    }
}
