import Huddle
import HuddleConsole
import MeshFaults
import MeshWire

/// A command line that was read without a mistake.
struct Invocation: Sendable {
    /// The command it names.
    var command: CommandSpecification
    /// What stands beside the options, in order.
    var operands: [String] = []
    /// The values of each option given; a flag has one empty value.
    private(set) var values: [String: [String]] = [:]

    init(command: CommandSpecification) {
        self.command = command
    }

    mutating func add(_ option: OptionSpecification, _ value: String) {
        values[option.name, default: []].append(value)
    }

    /// Replaces the values of an option; `nil` removes it.
    mutating func set(_ name: String, to new: [String]?) { values[name] = new }

    /// Whether the option `name` was given.
    func has(_ name: String) -> Bool { values[name] != nil }

    /// The last value given to the option `name`.
    func value(_ name: String) -> String? { values[name]?.last }

    /// All values given to the option `name`, in order.
    func all(_ name: String) -> [String] { values[name] ?? [] }

    /// The options given, as words of a command line for another process.
    func words(except left: Set<String>) -> [String] {
        command.allOptions.filter { !left.contains($0.name) && !$0.isHidden }.flatMap { option in
            all(option.name).flatMap { option.value == nil ? [option.name] : [option.name, $0] }
        }
    }

    /// The option's value as a whole number within `range`, or `nil` if it was not given.
    func number<T: FixedWidthInteger & Sendable>(
        _ name: String,
        in range: ClosedRange<T>
    ) throws(Failure) -> T? {
        guard let text = value(name) else { return nil }
        guard let number = T(text), range.contains(number) else {
            throw .usage(
                "\(name) takes a whole number from \(range.lowerBound) to \(range.upperBound), "
                    + "not '\(text)'",
                command: command.name
            )
        }
        return number
    }

    /// The option's value as a time with a unit, or `nil` if it was not given.
    func duration(_ name: String) throws(Failure) -> Duration? {
        guard let text = value(name) else { return nil }
        do {
            return try FaultUnits.time(text, name)
        } catch {
            throw .usage(error.description, command: command.name)
        }
    }

    /// The meaning of an option with a fixed set of values, or `nil` if it was not given.
    func choice<T>(_ name: String, _ meaning: (String) -> T?) throws(Failure) -> T? {
        guard let text = value(name) else { return nil }
        if let result = meaning(text) { return result }
        let choices = command.options.first { $0.name == name }?.choices ?? []
        throw .usage(
            "invalid value '\(text)' for \(name)",
            hint: "choose one of: \(choices.joined(separator: ", "))",
            command: command.name
        )
    }

    /// Whether the answer is wanted as JSON.
    var wantsJSON: Bool { has("--json") }
}

extension Invocation {
    /// Reads the words behind `huddle COMMAND`.
    ///
    /// `--name value` and `--name=value` are the same; `--` ends the options. A mistake is a
    /// ``Failure`` of exit code 2 that names what was probably meant.
    static func read(
        _ words: [String],
        for command: CommandSpecification
    ) throws(Failure) -> Invocation {
        var invocation = Invocation(command: command)
        var rest = words[...]
        while let word = rest.popFirst() {
            if word == "--" {
                invocation.operands += rest
                break
            }
            guard word.hasPrefix("-"), word.count > 1, Double(word) == nil else {
                invocation.operands.append(word)
                continue
            }
            try invocation.take(word, rest: &rest)
        }
        guard !invocation.has("--help") else { return invocation }
        try invocation.checkOperands()
        return invocation
    }

    private mutating func take(_ word: String, rest: inout ArraySlice<String>) throws(Failure) {
        let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let name = parts[0] == "-h" ? "--help" : String(parts[0])
        guard let option = command.allOptions.first(where: { $0.name == name }) else {
            let known = command.visibleOptions.map(\.name)
            throw .usage(
                "'huddle \(command.name)' has no option '\(name)'",
                hint: suggestion(for: name, among: known).map { "did you mean '\($0)'?" }
                    ?? (command.operandCount.upperBound > 0
                        ? "put '--' before an argument that starts with a hyphen" : nil),
                command: command.name
            )
        }
        guard option.isRepeatable || command.allowsOverrides || !has(name) else {
            throw .usage("'\(name)' was given twice", command: command.name)
        }
        guard let placeholder = option.value else {
            guard parts.count == 1 else {
                throw .usage("'\(name)' takes no value", command: command.name)
            }
            return add(option, "")
        }
        if parts.count == 2 {
            add(option, String(parts[1]))
        } else if let value = rest.popFirst() {
            add(option, value)
        } else {
            throw .usage("'\(name)' needs a value: \(name) \(placeholder)", command: command.name)
        }
        while option.isVariadic, rest.first?.hasPrefix("-") == false {
            add(option, rest.removeFirst())
        }
    }

    private func checkOperands() throws(Failure) {
        if let verb = operands.first, !command.verbs.isEmpty, !command.verbs.contains(verb) {
            let near = suggestion(for: verb, among: command.verbs)
            throw .usage(
                "'huddle \(command.name)' has no subcommand '\(verb)'",
                hint: near.map { "did you mean 'huddle \(command.name) \($0)'?" }
                    ?? "choose one of: \(command.verbs.joined(separator: ", "))",
                command: command.name
            )
        }
        guard operands.count >= command.operandCount.lowerBound else {
            throw .usage(
                "'huddle \(command.name)' needs \(command.operands)",
                command: command.name
            )
        }
        guard operands.count <= command.operandCount.upperBound else {
            let first = operands[command.operandCount.upperBound]
            let most = command.operandCount.upperBound
            let limit = command.operands.hasSuffix("...") ? "at most \(most)" : "no more"
            throw .usage(
                "'huddle \(command.name)' takes \(limit) arguments: '\(first)'",
                hint: ["chat", "fault", "publish", "values"].contains(command.name)
                    ? "put the text in quotation marks" : nil,
                command: command.name
            )
        }
    }
}
