import Huddle
import MeshWire

/// `huddle values`: the room's shared values.
enum ValuesCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let words = invocation.operands
        let verb = words[0]
        guard verb != "conflicts" else { return try conflicts(invocation) }
        guard !invocation.has("--about") else {
            throw .usage("--about cannot be used with 'values \(verb)'", command: "values")
        }
        let needs = ["get": 2...2, "set": 3...3, "list": 1...1, "delete": 2...2, "watch": 1...2]
        guard let count = needs[verb], count.contains(words.count) else {
            let forms = [
                "get": "get KEY", "set": "set KEY VALUE", "list": "list", "delete": "delete KEY",
                "watch": "watch [KEY]",
            ]
            throw .usage("expected 'huddle values \(forms[verb] ?? verb)'", command: "values")
        }
        if words.count > 1, !(1...Limits.keyBytes).contains(words[1].utf8.count) {
            throw .usage("a key must be 1 to \(Limits.keyBytes) bytes long", command: "values")
        }
        guard verb != "set" || argumentsAreUTF8() else {
            throw .usage("the key and the value must be valid UTF-8", command: "values")
        }
        var members: [JSON.Member] = [.text("session", invocation.value("--session") ?? "room")]
        if words.count > 1 { members.append(.text("key", words[1])) }
        if words.count > 2 { members.append(.text("value", words[2])) }
        members += try expectation(invocation, verb: verb)
        if invocation.has("--local") { members.append(JSON.Member("local", true)) }
        guard verb != "watch" else { return try watch(invocation, members) }
        let answer: JSON
        do {
            answer = try invocation.ask("values.\(verb)", members)
        } catch {
            guard invocation.has("--if-absent"), error.code == "conflict" else { throw error }
            var failure = error
            failure.message = "the key already has a value"
            throw failure
        }
        guard !invocation.wantsJSON else {
            Terminal.print(answer.report.description)
            return ExitCode.success
        }
        switch verb {
        case "get": show(answer, terminator: invocation.has("--no-newline") ? "" : "\n")
        case "list": list(answer)
        case "set":
            Terminal.print(Style.dim("revision ") + answer.shown("revision"))
        default: Terminal.print("deleted")
        }
        return ExitCode.success
    }

    /// Writes a value: escaped to a terminal, and byte for byte to anything else.
    private static func show(_ answer: JSON, terminator: String) {
        let text = answer["value"]?.text ?? ""
        guard !Terminal.isScreen else { return Terminal.show(text.printableLines + terminator) }
        let binary = answer["encoding"]?.text == "hex" ? bytes(hexadecimal: text) : nil
        Terminal.write((binary ?? Array(text.utf8)) + terminator.utf8)
    }

    private static func expectation(
        _ invocation: Invocation,
        verb: String
    ) throws(Failure) -> [JSON.Member] {
        let names = ["--if-revision", "--expect", "--if-absent"].filter(invocation.has)
        guard let name = names.first else { return [] }
        guard names.count == 1 else {
            throw .usage(
                "specify only one of \(names.joined(separator: " and "))",
                command: "values"
            )
        }
        guard verb == "set" || verb == "delete" && name != "--if-absent" else {
            throw .usage("\(name) cannot be used with 'values \(verb)'", command: "values")
        }
        switch name {
        case "--if-revision":
            let text = invocation.value(name) ?? ""
            guard Revision(text) != nil else {
                throw .usage(
                    "'\(text.printable)' is not a valid revision",
                    hint: "run 'huddle values get KEY --json' to see the current revision",
                    command: "values"
                )
            }
            return [.text("ifRevision", text)]
        case "--expect": return [.text("expect", invocation.value(name) ?? "")]
        default: return [JSON.Member("ifAbsent", true)]
        }
    }

    private static func list(_ answer: JSON) {
        let values = answer["values"]?.elements ?? []
        guard !values.isEmpty else {
            return Terminal.print("no values; set one with 'huddle values set KEY VALUE'")
        }
        var grid = Grid()
        for value in values {
            grid.add([
                Style.bold(value.shown("key")), value.shown("value"),
                Style.dim(value.shown("revision")),
            ])
        }
        Terminal.print(grid.text)
    }

    /// Prints each change as it comes, until a signal or the node's end.
    private static func watch(
        _ invocation: Invocation,
        _ members: [JSON.Member]
    ) throws(Failure) -> Int32 {
        let client = try invocation.connect()
        _ = try client.ask("subscribe", [.text("topic", "values")] + members)
        while true {
            if let signal = Signals.take() { return Signals.exitCode(signal) }
            guard let event = try client.event(within: .milliseconds(100)) else { continue }
            if invocation.wantsJSON {
                Terminal.print(event.description)
            } else if event["value"] == .null {
                Terminal.print("\(Style.bold(event.shown("key"))) \(Style.dim("deleted"))")
            } else {
                Terminal.print(
                    "\(Style.bold(event.shown("key"))) \(event.shown("value"))  "
                        + Style.dim(event.shown("revision"))
                )
            }
        }
    }
}
