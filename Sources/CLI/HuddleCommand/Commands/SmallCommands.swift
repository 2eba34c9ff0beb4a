import Huddle
import HuddleConsole
import HuddleControl
import HuddleLab
import MeshFaults

/// `huddle leave`: out of the room for good; the node stays up.
enum LeaveCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.leaveRoom, words)
    }

    private static func words(_ answer: LeftRoom) -> String {
        let room = Style.bold(answer.room.shown)
        return switch answer.stopped {
        case "joining": "cancelled the join attempt; this node is not in a room"
        case "resuming": "stopped reconnecting and left room \(room); its keys were deleted"
        default: "left room \(room); its keys were deleted"
        }
    }
}

/// `huddle adopt`: makes this side of a split the room's primary one.
enum AdoptCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.adoptPrimary) { (answer: Adoption) in
            answer.wasPrimary
                ? "this partition is already the primary; nothing to do"
                : "this partition is now the primary; run 'huddle status' to see its members"
        }
    }
}

/// `huddle down`: stops the node.
enum DownCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let client = try invocation.connect()
        let reply = try client.ask(.down)
        // The node closes the connection as its last deed.
        let deadline = ContinuousClock.now + .seconds(10)
        while ContinuousClock.now < deadline {
            do {
                _ = try client.nextEvent(within: .milliseconds(200))
            } catch {
                break
            }
        }
        let answer: Shutdown = try reply.decode()
        let brings = answer.resumes == nil ? "it" : "it and resume its room"
        var text = "the node has stopped; run 'huddle up' to restart \(brings)"
        if answer.losesValues {
            text += "\n  the room's values are lost: no other member was online to keep them"
        }
        Terminal.print(invocation.wantsJSON ? reply.json : text)
        return ExitCode.success
    }
}

/// `huddle fault`: impairs the running node's own links.
enum FaultCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let verb = invocation.operands[0]
        let text = invocation.operands.count > 1 ? invocation.operands[1] : nil
        let cuts = invocation.all("--cut")
        let request: Request
        switch verb {
        case "set":
            guard text != nil || !cuts.isEmpty else {
                throw .usage(
                    "'huddle fault set' needs conditions such as 'loss 5% delay 20ms', or "
                        + "--cut PEER",
                    command: "fault"
                )
            }
            request = .setFault(cut: cuts, to: invocation.all("--to"), conditions: text)
        default:
            guard text == nil, cuts.isEmpty, !invocation.has("--to") else {
                throw .usage(
                    "'huddle fault \(verb)' does not take conditions, --to or --cut",
                    command: "fault"
                )
            }
            request = verb == "clear" ? .clearFaults(cutsOnly: nil) : .listFaults
        }
        return try invocation.run(request, words)
    }

    private static func words(_ answer: FaultList) -> String {
        let (conditions, cuts, rules) = (answer.conditions, answer.cuts, answer.rules)
        guard !conditions.isEmpty || !cuts.isEmpty || !rules.isEmpty else {
            return "no faults are being injected"
        }
        var lines: [String] = []
        if !conditions.isEmpty { lines.append("every link: \(conditions)") }
        for rule in rules { lines.append("to \(rule.to.printable): \(conditionsText(rule))") }
        for cut in cuts { lines.append("cut off: \(cut)") }
        lines.append(Style.dim("run 'huddle fault clear' to remove all faults"))
        return lines.joined(separator: "\n")
    }

    /// The conditions of a rule for one peer; a rule can also say that this link has none.
    static func conditionsText(_ rule: FaultList.Rule) -> String {
        let text = rule.conditions.printable
        return text.isEmpty ? "no fault" : text
    }
}

/// `huddle demo`: the whole story on one machine.
enum DemoCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let fault = invocation.value("--fault") ?? "loss 5% delay 20ms"
        let conditions: LinkConditions
        do {
            conditions = try LinkConditions(parsing: fault)
        } catch {
            throw .usage("--fault: \(error.description)", command: "demo")
        }
        return try Demo.run(
            fault: fault,
            conditions: conditions.description,
            keepsFolder: invocation.has("--keep"),
            isJSON: invocation.wantsJSON
        )
    }
}
