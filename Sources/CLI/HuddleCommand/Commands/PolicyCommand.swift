import Huddle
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
        return ExitCode.success
    }
}
