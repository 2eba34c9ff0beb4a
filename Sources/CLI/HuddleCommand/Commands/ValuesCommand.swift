import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshWire

/// `huddle values`: the room's shared values.
enum ValuesCommand {
    /// Options, and the subcommands that take them.
    private static let restrictedOptions: KeyValuePairs<String, [String]> = [
        "--default": ["get"], "--ephemeral": ["set"], "--prefix": ["list", "watch"],
        "--initial": ["watch"], "--limit": ["list", "conflicts"], "--after": ["conflicts"],
        "--all": ["conflicts"], "--ack": ["conflicts"],
        "--mergeable": ["set", "delete", "import"],
    ]

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let words = invocation.operands
        let verb = words[0]
        for (option, verbs) in restrictedOptions
        where invocation.has(option) && !verbs.contains(verb) {
            throw .usage("\(option) cannot be used with 'values \(verb)'", command: "values")
        }
        guard verb != "conflicts" else { return try conflicts(invocation) }
        guard !invocation.has("--about") else {
            throw .usage("--about cannot be used with 'values \(verb)'", command: "values")
        }
        guard verb == "import" || !invocation.has("--replace") else {
            throw .usage("--replace cannot be used with 'values \(verb)'", command: "values")
        }
        let needs = [
            "get": 2...2, "set": 3...3, "list": 1...1, "delete": 2...2, "watch": 1...2,
            "export": 1...2, "import": 2...2,
        ]
        guard let count = needs[verb], count.contains(words.count) else {
            let forms = [
                "get": "get KEY", "set": "set KEY VALUE", "list": "list", "delete": "delete KEY",
                "watch": "watch [KEY]", "export": "export [FILE]", "import": "import FILE",
            ]
            throw .usage("expected 'huddle values \(forms[verb] ?? verb)'", command: "values")
        }
        try checkExpectation(invocation, verb: verb)
        if verb == "import" { return try BackupCommands.import(from: words[1], invocation) }
        if verb == "export" {
            return try BackupCommands.export(to: words.dropFirst().first ?? "-", invocation)
        }
        if words.count > 1, !(1...Limits.keyBytes).contains(words[1].utf8.count) {
            throw .usage("a key must be 1 to \(Limits.keyBytes) bytes long", command: "values")
        }
        guard
            verb != "set"
                || rawArguments().allSatisfy({ String(validating: $0, as: UTF8.self) != nil })
        else {
            throw .usage("the key and the value must be valid UTF-8", command: "values")
        }
        let (session, local) = (invocation.value("--session"), invocation.has("--local"))
        let (old, revision) = (invocation.value("--expect"), invocation.value("--if-revision"))
        switch verb {
        case "watch": return try ValueWatchCommand.run(invocation, key: words.dropFirst().first)
        case "list":
            let prefix: String? = invocation.value("--prefix")
            let request: Request = .listValues(
                session: session,
                local: local,
                prefix: prefix,
                limit: try invocation.number("--limit", in: 1...1_000_000)
            )
            let reply: ControlReply = try invocation.ask(request)
            // Nothing is left to clean up, and a full pipe may block the output for ever.
            Signals.release()
            Terminal.print(
                invocation.wantsJSON ? reply.json : list(try reply.parse(), prefix: prefix)
            )
            return ExitCode.success
        case "get": return try get(words[1], invocation)
        case "delete":
            return try invocation.run(
                .deleteValue(
                    key: words[1],
                    session: session,
                    expect: old,
                    ifRevision: revision,
                    mergeable: invocation.mergeable,
                    fence: FenceList.inherited().text
                )
            ) { (_: WrittenValue) in "deleted" }
        default:
            let request: Request = .setValue(
                key: words[1],
                value: words[2],
                session: session,
                ifAbsent: invocation.has("--if-absent"),
                expect: old,
                ifRevision: revision,
                ephemeral: invocation.has("--ephemeral") ? true : nil,
                mergeable: invocation.mergeable,
                fence: try FenceList.inherited().text
            )
            do {
                return try set(request, invocation)
            } catch {
                guard invocation.has("--if-absent"), error.code == "conflict" else { throw error }
                var failure = error
                failure.message = "the key already has a value"
                throw failure
            }
        }
    }

    private static func get(_ key: String, _ invocation: Invocation) throws(Failure) -> Int32 {
        let request: Request = .getValue(
            key: key,
            session: invocation.value("--session"),
            local: invocation.has("--local")
        )
        let (value, json): (ValueInfo, String)
        do {
            let reply: ControlReply = try invocation.ask(request)
            (value, json) = (try reply.decode(), reply.json)
        } catch {
            guard error.code == "noValue", let text = invocation.value("--default") else {
                throw error
            }
            value = ValueInfo(importing: key, value: text, encoding: nil)
            json = JSON(encoding: value).description
        }
        if invocation.wantsJSON {
            Terminal.print(json)
        } else {
            show(value, terminator: invocation.has("--no-newline") ? "" : "\n")
        }
        return ExitCode.success
    }

    /// Writes a value; for an ephemeral one, it then keeps the connection until a signal or the node's end.
    private static func set(_ request: Request, _ invocation: Invocation) throws(Failure) -> Int32 {
        let client: ControlClient = try invocation.connect()
        try invocation.show(client.ask(request)) { (written: WrittenValue) in
            Style.dim("revision ") + written.revision.shown
        }
        while invocation.has("--ephemeral") { _ = try client.nextEvent(within: .seconds(3600)) }
        return ExitCode.success
    }

    /// Writes a value: escaped to a terminal, and byte for byte to anything else.
    private static func show(_ answer: ValueInfo, terminator: String) {
        let text = answer.value ?? ""
        guard !Terminal.isScreen else { return Terminal.show(text.printableLines + terminator) }
        let binary = answer.encoding == "hex" ? bytes(hexadecimal: text) : nil
        Terminal.write((binary ?? Array(text.utf8)) + terminator.utf8)
    }

    private static func checkExpectation(_ invocation: Invocation, verb: String) throws(Failure) {
        let names = ["--if-revision", "--expect", "--if-absent"].filter(invocation.has)
        guard let name = names.first else { return }
        guard names.count == 1 else {
            throw .usage(
                "specify only one of \(names.joined(separator: " and "))",
                command: "values"
            )
        }
        guard verb == "set" || verb == "delete" && name != "--if-absent" else {
            throw .usage("\(name) cannot be used with 'values \(verb)'", command: "values")
        }
        if let text = invocation.value("--if-revision"), Revision(text) == nil {
            throw .usage(
                "'\(text.printable)' is not a valid revision",
                hint: "run 'huddle values get KEY --json' to see the current revision",
                command: "values"
            )
        }
    }

    private static func list(_ answer: JSON, prefix: String?) -> String {
        let values: [JSON] = answer["values"]?.elements ?? []
        guard !values.isEmpty else {
            return prefix.map { "no key begins with '\($0.printable)'" }
                ?? "no values; set one with 'huddle values set KEY VALUE'"
        }
        var grid = Grid()
        for value in values {
            grid.add([
                Style.bold((value["key"]?.text).shown), (value["value"]?.text).shown,
                Style.dim((value["revision"]?.text).shown),
            ])
        }
        return grid.text
    }
}

extension Invocation {
    /// The field `mergeable` of a write.
    var mergeable: Bool? { has("--mergeable") ? true : nil }
}
