import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshStore
import MeshWire

/// The node that a `huddle up --resume` describes, which a running one is compared with.
///
/// An option that the node or its room remembers counts only if it is given. Any other counts also if it
/// is omitted, because a restart would then drop it.
struct WantedNode {
    private static let flags: [String] = ["--ephemeral", "--loopback", "--no-notify"]
    private static let singleValued: [String] = ["--at", "--metrics", "--group"]

    /// The options that hold only for one process; `status` reports those of the running one.
    let options: [String: [String]]
    private let invocation: Invocation
    private let policy: PartitionPolicy?

    init(_ invocation: Invocation, policy: PartitionPolicy?) {
        var options: [String: [String]] = [:]
        for name in Self.flags where invocation.has(name) { options[name] = [] }
        for name in Self.singleValued { options[name] = invocation.value(name).map { [$0] } }
        for name in ["--interface", "--fault"] where invocation.has(name) {
            options[name] = invocation.all(name)
        }
        options["--accept"] = invocation.value("--accept").flatMap { $0 == "ask" ? nil : [$0] }
        options["--accept-dir"] = invocation.value("--accept-dir").map {
            ["\(FilePath(argument: $0))"]
        }
        self.options = options
        self.invocation = invocation
        self.policy = policy
    }

    /// Returns the greeting of a running node once it is as described, or `nil` if none runs.
    func confirm() throws(Failure) -> Greeting? {
        guard let client = try? invocation.connect() else { return nil }
        let file: JoinFile? = try JoinFile(invocation)
        do throws(Failure) {
            var status: Status = try client.ask(.status).decode()
            try require(
                differences(from: status.node),
                hint: "correct the command, or run 'huddle down' and then this command again"
            )
            while status.node.isStarting == true {
                _ = try client.nextEvent(within: .milliseconds(200))
                status = try client.ask(.status).decode()
            }
            if let file, JoinFile.isNeeded(status) {
                return try file.keepJoining(through: client, at: invocation.peerAddresses())
            }
            try require(
                differences(from: status.room),
                hint:
                    "correct the command, or change the policy with 'huddle policy'; a room's name cannot be changed"
            )
            return Greeting(status)
        } catch {
            // The node was on its way down, so this command starts the next one.
            guard error.code == "closed" else { throw error }
            return nil
        }
    }

    /// Throws unless a stored room that is about to be resumed has the policy that was asked for.
    func check(storedPolicy stored: PartitionPolicy) throws(Failure) {
        let found: [String] = differences(
            policy: stored.word,
            survivor: stored.survivorMilliseconds
        )
        guard !found.isEmpty else { return }
        throw Failure(
            "differs",
            "the stored room differs in \(found.joined(separator: ", "))",
            hint: "start without --policy and --survivor; 'huddle policy' then changes the policy",
            exit: ExitCode.usage
        )
    }

    private func require(_ differences: [String], hint: String) throws(Failure) {
        guard !differences.isEmpty else { return }
        throw Failure(
            "differs",
            "the running node differs in \(differences.joined(separator: ", "))",
            hint: hint,
            exit: ExitCode.usage
        )
    }

    private func differences(from node: Status.Process) -> [String] {
        guard VersionCheck.isOwn(node), let running = node.options else {
            return ["its version (it has \(node.version))"]
        }
        var found: [String] = Set(running.keys).union(options.keys).sorted()
            .filter { running[$0] != options[$0] }
            .map { name in
                guard running[name]?.isEmpty != true else {
                    return "\(name) (it was started with that)"
                }
                return Self.describe(name, running[name]?.joined(separator: " "))
            }
        if let name = invocation.value("--name"), name != node.name {
            found.append(Self.describe("--name", node.name))
        }
        if let port = invocation.value("--port").flatMap({ UInt16($0) }), port != 0,
            port != node.port
        {
            found.append(Self.describe("--port", "\(node.port)"))
        }
        let role: (other: String, words: String) =
            node.isServer == true ? ("--no-server", "a server") : ("--server", "no server")
        if invocation.has(role.other) { found.append("\(role.other) (it is \(role.words))") }
        return found
    }

    private func differences(from room: Status.Room?) -> [String] {
        guard let room, room.phase == .joined else {
            let option: String = invocation.has("--room") ? "--room" : "its room"
            return ["\(option) (it is in no room\(room?.reason.map { ": \($0)" } ?? ""))"]
        }
        if invocation.has("--join-file"), room.wasAlwaysAlone == true {
            return ["--join-file (it has a room of its own; run 'huddle leave' first)"]
        }
        if let name = invocation.value("--room"), name != room.name {
            return [Self.describe("--room", room.name)]
        }
        return differences(policy: room.policy, survivor: room.survivorMilliseconds)
    }

    private func differences(policy word: String?, survivor: Int64?) -> [String] {
        guard let policy else { return [] }
        guard word == policy.word else { return [Self.describe("--policy", word)] }
        return survivor == policy.survivorMilliseconds
            ? [] : [Self.describe("--survivor", survivor.map { "\($0)ms" })]
    }

    private static func describe(_ option: String, _ value: String?) -> String {
        "\(option) (\(value.map { "it has \($0)" } ?? "it was started without that"))"
    }
}
