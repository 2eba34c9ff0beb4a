import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshWire

/// `huddle policy`: shows or changes which sides of a partition take writes.
enum PolicyCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let word: String? = invocation.operands.first
        let survivor: Duration? = try invocation.duration("--survivor")
        guard survivor == nil || word == "majority" else {
            throw .usage("--survivor requires the policy majority", command: "policy")
        }
        let request: Request = .policy(
            policy: word,
            survivorMilliseconds: survivor.map { Int($0.wholeNanoseconds / 1_000_000) }
        )
        // The node gives up on a write after 20 s, and then says whether it may take effect.
        let reply: ControlReply = try invocation.ask(request, within: .seconds(25))
        try invocation.show(reply) { (answer: PolicyInfo) in
            answer.policy.printable
                + (answer.survivorMilliseconds.map { " --survivor \($0)ms" } ?? "")
        }
        if word == "majority" { try warnOfAbsentMembers(invocation) }
        return ExitCode.success
    }

    /// A member that is cut off cannot know of the change, and may still take any write as mergeable.
    @MainActor
    private static func warnOfAbsentMembers(_ invocation: Invocation) throws(Failure) {
        let status: Status = try invocation.ask(.status).decode()
        let absent: [String] = (status.room?.members ?? []).filter { !$0.isPresent }.map(\.name)
        guard !absent.isEmpty else { return }
        Terminal.log(
            "huddle: out of reach, and keeping the earlier policy until they return: "
                + absent.joined(separator: ", ").printable
        )
    }
}
