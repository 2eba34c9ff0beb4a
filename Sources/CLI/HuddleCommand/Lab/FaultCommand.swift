import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshFaults

/// `huddle fault`: impairs the running node's own links.
enum FaultCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let reply: ControlReply = try invocation.ask(request(invocation))
        let list: FaultList = try reply.decode()
        for warning in list.warnings ?? [] { warn(warning) }
        for rule in list.replaced ?? [] {
            Terminal.log("huddle: this replaces rule \(rule.number) (\(summary(rule)))")
        }
        try invocation.show(reply, text)
        return ExitCode.success
    }

    /// Describes a rule in one line.
    static func summary(_ rule: FaultList.Active) -> String {
        let side: String =
            switch rule.direction {
            case .outgoing: "to"
            case .incoming: "from"
            case .both: "to and from"
            }
        let effect: String = rule.conditions.map { $0.isEmpty ? "no fault" : $0 } ?? "cut off"
        let left: String = rule.secondsLeft.map { " (\(Int($0.rounded(.up))) s left)" } ?? ""
        return "packets \(side) \(rule.peer ?? "all peers"): \(effect)\(left)".printable
    }

    /// Describes each count of a rule beside the requested one.
    static func realized(_ rule: FaultList.Active) -> String {
        var parts: [String] = ["\(rule.packets) packets"]
        for count in rule.counts {
            let requested: String = count.requested.map { " (requested \(decimals($0, 1)))" } ?? ""
            parts.append("\(count.realized) \(count.effect)\(requested)")
        }
        if let held = rule.held, held > 0 { parts.append("\(held) still held") }
        if let delay = rule.meanDelayMilliseconds {
            parts.append("mean delay \(decimals(delay, 1)) ms")
        }
        return parts.joined(separator: ", ")
    }

    static func warn(_ text: String) { Terminal.log("huddle: warning: \(text)") }

    private static func request(_ invocation: Invocation) throws(Failure) -> Request {
        let verb: String = invocation.operands[0]
        let words: [String] = Array(invocation.operands.dropFirst())
        let cuts: [String] = invocation.all("--partition")
        if verb == "set" {
            guard !words.isEmpty || !cuts.isEmpty else {
                throw .usage(
                    "'huddle fault set' needs conditions such as 'loss 5% delay 20ms', or --partition PEER",
                    command: "fault"
                )
            }
            _ = try invocation.duration("--for")
            return .setFault(
                partition: cuts,
                to: invocation.all("--to"),
                conditions: words.isEmpty ? nil : conditions(words),
                direction: try invocation.choice("--direction", FaultDirection.init)?.rawValue,
                duration: invocation.value("--for")
            )
        }
        let hasOptions: Bool = ["--to", "--partition", "--direction", "--for"].contains(
            where: invocation.has
        )
        if verb == "remove" {
            guard !hasOptions, words.count == 1, let number = Int(words[0]) else {
                throw .usage("'huddle fault remove' takes the number of one rule", command: "fault")
            }
            return .removeFault(number: number)
        }
        guard words.isEmpty, !hasOptions else {
            throw .usage(
                "'huddle fault \(verb)' does not take conditions or their options",
                command: "fault"
            )
        }
        return verb == "clear" ? .clearFaults(cutsOnly: nil) : .listFaults
    }

    /// Joins the words of conditions, and makes the path of a trace absolute for the node.
    private static func conditions(_ words: [String]) -> String {
        var words: [String] = words
        if let index = words.dropLast().firstIndex(where: { $0.lowercased() == "trace" }) {
            words.replaceSubrange(
                index...index + 1,
                with: [ConditionsParser.setting(forTrace: words[index + 1])]
            )
        }
        let (file, rest): (String?, String) = ConditionsParser.removingTrace(
            from: words.joined(separator: " ")
        )
        return file.map { "\(ConditionsParser.setting(forTrace: URL(filePath: $0).path)) \(rest)" }
            ?? rest
    }

    private static func text(_ list: FaultList) -> String {
        guard let rules = list.active, !rules.isEmpty else { return "no faults are being injected" }
        var lines: [String] = []
        for rule in rules {
            lines.append("\(rule.number)".padded(4) + summary(rule))
            if rule.packets > 0 { lines.append("    " + realized(rule)) }
        }
        if rules.contains(where: { $0.conditions != nil && $0.direction == .outgoing }) {
            lines.append(Style.dim("a rule impairs replies only with --direction both"))
        }
        lines.append(Style.dim("run 'huddle fault remove NUMBER' or 'huddle fault clear' to undo"))
        return lines.joined(separator: "\n")
    }
}

extension Invocation {
    /// Returns the conditions of `--fault`, and logs the settings that have no effect.
    func faultConditions() throws(Failure) -> LinkConditions? {
        let text: String = all("--fault").joined(separator: " ")
        guard !text.isEmpty else { return nil }
        do {
            let parser: ConditionsParser = try ConditionsParser(loadingFilesOf: text)
            for warning in parser.warnings { FaultCommand.warn(warning) }
            return parser.conditions
        } catch {
            throw .usage("--fault: \(error.description)", command: command.name)
        }
    }
}
