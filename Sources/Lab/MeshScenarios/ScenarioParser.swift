import MeshConsensus
import MeshFaults
import MeshSession
import MeshSimulator
import MeshWire

/// Reads lines into a scenario.
struct ScenarioParser {
    var scenario: Scenario
    private var isHeader = true
    private var hasEnded = false
    private var budget: ScenarioBudget = ScenarioBudget()
    private var statementCount: Int = 0
    /// The bodies being read: that of the scenario, then those of open `repeat`s.
    private var bodies: [(head: Scenario.Statement?, statements: [Scenario.Statement])] = [
        (nil, [])
    ]

    init(scenario: Scenario) { self.scenario = scenario }

    mutating func finish(line: Int) throws(ScenarioSyntaxError) -> Scenario {
        guard bodies.count == 1 else {
            let head = bodies.last?.head?.line ?? line
            throw ScenarioSyntaxError(line: head, reason: "this `repeat` has no `done`")
        }
        guard !scenario.nodes.isEmpty else {
            throw ScenarioSyntaxError(line: line, reason: "expected `nodes A B …` in the header")
        }
        guard !scenario.name.isEmpty else {
            throw ScenarioSyntaxError(line: 1, reason: "expected `scenario NAME` in the header")
        }
        guard scenario.retention == .standard || scenario.layer == .engine else {
            throw ScenarioSyntaxError(line: 1, reason: "`limits` requires `layer engine`")
        }
        guard scenario.disks.isEmpty || scenario.layer == .engine else {
            throw ScenarioSyntaxError(line: 1, reason: "`disks` requires `layer engine`")
        }
        scenario.body = bodies[0].statements
        var references: ScenarioReferences = ScenarioReferences(scenario, restarts: budget.restarts)
        try references.check()
        return scenario
    }

    /// Reads one line: a remark, settings, or statements with `;` between them.
    mutating func read(_ line: String, number: Int) throws(ScenarioSyntaxError) {
        for part in Self.withoutRemark(line).split(separator: ";") {
            let words: [String] = part.split(whereSeparator: \.isWhitespace).map(String.init)
            guard words.count <= ScenarioBudget.maximumWords else {
                throw ScenarioSyntaxError(
                    line: number,
                    reason: "a statement has at most \(ScenarioBudget.maximumWords) words; split it"
                )
            }
            try readLeniently(words, number)
        }
    }

    /// Reads one statement, and corrects the case or spacing of the words at which that fails.
    ///
    /// Names and values keep their case, because only a word that stops the parser is changed.
    private mutating func readLeniently(_ text: [String], _ line: Int) throws(ScenarioSyntaxError) {
        guard let failure = attempt(text, line) else { return }
        let stop: Int = min(text.count - failure.unread, text.count - 1)
        for index in (max(0, stop - 1)...stop).reversed() {
            for corrected in ScenarioWords.corrections(of: text, at: index) {
                guard let next = attempt(corrected, line) else { return }
                // Joining two words leaves fewer unread, even if the parser stops at the result.
                guard next.unread < failure.unread, corrected.count - next.unread > index else {
                    continue
                }
                return try readLeniently(corrected, line)
            }
        }
        throw failure.error
    }

    /// Reads one statement; on failure, changes nothing and returns how many words were left.
    private mutating func attempt(
        _ text: [String],
        _ line: Int
    ) -> (error: ScenarioSyntaxError, unread: Int)? {
        guard let first = text.first else { return nil }
        var words: ScenarioWords = ScenarioWords(text[...], line: line)
        let before = (
            scenario, isHeader, hasEnded, bodies.count, bodies[bodies.count - 1].statements.count,
            budget
        )
        do {
            if isHeader, try readSettings(&words, first) { return nil }
            isHeader = false
            try readStatement(&words)
            return nil
        } catch {
            (scenario, isHeader, hasEnded, budget) = (before.0, before.1, before.2, before.5)
            if bodies.count == before.3 {
                bodies[before.3 - 1].statements.removeSubrange(before.4...)
            }
            return (error, words.rest.count)
        }
    }

    /// What stands before a `#` that begins a word: `B#2` names a process.
    private static func withoutRemark(_ line: String) -> Substring {
        var before: Character = " "
        for index in line.indices {
            if line[index] == "#", before.isWhitespace { return line[..<index] }
            before = line[index]
        }
        return line[...]
    }

    // MARK: - Settings

    private static let settings = [
        "scenario", "seed", "policy", "layer", "nodes", "down", "clone", "clock", "ability", "link",
        "long", "disks", "limits",
    ]

    private mutating func readSettings(
        _ words: inout ScenarioWords,
        _ first: String
    ) throws(ScenarioSyntaxError) -> Bool {
        guard Self.settings.contains(first) else { return false }
        while !words.isEmpty { try readSetting(&words) }
        return true
    }

    private mutating func readSetting(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) {
        switch words.first {
        case "scenario":
            _ = try words.next("scenario")
            scenario.name = try words.next("a name")
        case "seed":
            _ = try words.next("seed")
            scenario.seed = try words.number("a number")
        case "policy":
            _ = try words.next("policy")
            if words.take("available") {
                scenario.policy = .available
            } else if words.take("majority") {
                scenario.policy = .majority(
                    survivor: words.take("survivor") ? try words.time() : nil
                )
            } else {
                throw words.expected("`available` or `majority`")
            }
        case "layer":
            _ = try words.next("layer")
            switch words.first {
            case "consensus": scenario.layer = .consensus
            case "engine": scenario.layer = .engine
            default:
                throw words.expected("`consensus` or `engine`", among: ["consensus", "engine"])
            }
            _ = try words.next("a layer")
        case "long":
            _ = try words.next("long")
            scenario.isLong = true
        case "nodes":
            _ = try words.next("nodes")
            try readNodes(&words)
        case "down":
            _ = try words.next("down")
            scenario.down += try nodes(&words)
        case "disks":
            _ = try words.next("disks")
            scenario.disks += try nodes(&words)
        case "limits":
            _ = try words.next("limits")
            try readLimits(&words)
        case "clone":
            _ = try words.next("clone")
            let clone = try node(&words)
            guard words.take("of") else { throw words.expected("`of`") }
            scenario.clones[clone] = try node(&words)
        case "clock":
            _ = try words.next("clock")
            let node = try node(&words)
            scenario.clocks[node] = try clock(&words)
        case "ability":
            _ = try words.next("ability")
            let node = try node(&words)
            scenario.abilities[node] = try words.number("a number from 0 to 255")
        case "link":
            _ = try words.next("link")
            scenario.links.append(try linkRule(&words))
        default:
            throw words.expected(
                "a setting: \(Self.settings.joined(separator: ", "))",
                among: Self.settings
            )
        }
    }

    private mutating func readLimits(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) {
        repeat {
            let name: String = try words.name("limits", among: RetentionLimits.named.map(\.name))
            let value: Int = try words.number("a number")
            do { try scenario.retention.set(name, to: value) } catch {
                throw ScenarioSyntaxError(line: words.line, reason: error.reason)
            }
        } while words.first.map({ !Self.settings.contains($0) }) == true
    }

    private mutating func readNodes(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) {
        while let word = words.first, !Self.settings.contains(word) {
            for name in Self.expanded(word) {
                let isName =
                    name.first?.isUppercase == true
                    && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) }
                guard isName else {
                    throw words.expected("a node's name such as A or B2", among: Self.settings)
                }
                guard !scenario.nodes.contains(name) else { throw words.expected("a unique name") }
                guard scenario.nodes.count < Limits.members else {
                    throw ScenarioSyntaxError(
                        line: words.line,
                        reason: "expected at most \(Limits.members) nodes"
                    )
                }
                scenario.nodes.append(name)
            }
            _ = try words.next("a name")
        }
    }

    /// The names of a list without spaces: `A,B`, and `N1..N3` for N1, N2 and N3.
    static func expanded(_ list: String) -> [String] {
        list.split(separator: ",").flatMap { part -> [String] in
            guard let dots = part.firstIndex(of: "."), part[dots...].hasPrefix("..") else {
                return [String(part)]
            }
            let first = part[..<dots]
            let last = part[dots...].dropFirst(2)
            let stem = first.prefix { !$0.isNumber }
            guard last.hasPrefix(stem), let low = Int(first.dropFirst(stem.count)),
                let high = Int(last.dropFirst(stem.count)), low <= high, high - low < 1000
            else { return [String(part)] }
            return (low...high).map { "\(stem)\($0)" }
        }
    }

    private func clock(
        _ words: inout ScenarioWords
    ) throws(ScenarioSyntaxError) -> VirtualClock {
        var clock = VirtualClock()
        while !words.isEmpty {
            if words.take("offset") {
                clock.offset = try words.time()
            } else if words.take("drift") {
                clock.driftPartsPerMillion = try words.number("parts per million")
                guard clock.driftPartsPerMillion.magnitude <= 100_000 else {
                    throw ScenarioSyntaxError(
                        line: words.line,
                        reason: "expected a drift from -100000 to 100000"
                    )
                }
            } else {
                throw words.expected("`offset TIME` or `drift PPM`")
            }
        }
        return clock
    }

    // MARK: - Statements

    private mutating func add(
        _ action: Scenario.Action,
        _ text: String,
        line: Int
    ) throws(ScenarioSyntaxError) {
        try budget.charge(action, line: line)
        statementCount += 1
        let statement = Scenario.Statement(
            id: statementCount,
            line: line,
            text: text,
            action: action
        )
        bodies[bodies.count - 1].statements.append(statement)
    }

    private mutating func readStatement(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) {
        guard !hasEnded || bodies.count > 1 || words.first == "expect" else {
            throw words.expected("`expect` after `end`")
        }
        if words.take("end") {
            hasEnded = true
            guard !words.isEmpty else { return }
            return try readStatement(&words)
        }
        if words.take("at") {
            let word = words.first ?? ""
            if word.hasPrefix("+"), let time = ScenarioWords.time(word.dropFirst()) {
                _ = try words.next("a time")
                try add(.after(time), "at \(word)", line: words.line)
            } else {
                try add(.at(words.time()), "at \(word)", line: words.line)
            }
            guard !words.isEmpty else { return }
        }
        if words.take("repeat") { return try openRepeat(&words) }
        if words.take("done") { return try closeRepeat(words) }
        let text = words.rest.joined(separator: " ")
        let line = words.line
        let action = try action(&words)
        try words.finish()
        try add(action, text, line: line)
    }

    private mutating func openRepeat(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) {
        let text = "repeat " + words.rest.joined(separator: " ")
        guard let count = words.first.flatMap({ Int($0) }),
            (1...ScenarioBudget.maximumSteps).contains(count)
        else { throw words.expected("a repeat count from 1 to \(ScenarioBudget.maximumSteps)") }
        _ = try words.next("a repeat count")
        var every = Duration.zero
        if words.take("every") { every = try words.time() }
        try words.finish()
        try budget.beginLoop(count, every: every, line: words.line)
        let head = Scenario.Statement(
            id: statementCount,
            line: words.line,
            text: text,
            action: .repeated(count, every: every, [])
        )
        bodies.append((head, []))
    }

    private mutating func closeRepeat(_ words: ScenarioWords) throws(ScenarioSyntaxError) {
        try words.finish()
        guard bodies.count > 1, let body = bodies.popLast(), let head = body.head,
            case .repeated(let count, let every, _) = head.action
        else { throw ScenarioSyntaxError(line: words.line, reason: "`done` without a `repeat`") }
        budget.endLoop()
        try add(.repeated(count, every: every, body.statements), head.text, line: head.line)
    }

    private mutating func action(
        _ words: inout ScenarioWords
    ) throws(ScenarioSyntaxError) -> Scenario.Action {
        if words.take("expect") {
            let who = try who(&words)
            let (claims, within) = try claims(&words, mayWait: true)
            return .expect(who, claims, within: within)
        }
        if words.take("never") {
            let isNamed = words.first.map { $0 == "all" || isList($0) } ?? false
            let who: Scenario.Who = isNamed ? try who(&words) : .all
            return .never(who, try claims(&words, mayWait: false).claims)
        }
        if let network = try networkAction(&words) {
            if case .forge = network { scenario.forges = true }
            return .network(network)
        }
        guard let first = words.first, isList(first) else {
            throw words.expected(
                "a node, or one of expect, never, repeat, \(Self.networkWords)",
                among: scenario.nodes + (bodies[0].statements.isEmpty ? Self.settings : [])
            )
        }
        return try command(&words)
    }

    // MARK: - Names

    func isList(_ word: String) -> Bool {
        let names: [String] = Self.expanded(word)
        return !names.isEmpty && names.allSatisfy(scenario.nodes.contains)
    }

    func who(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> Scenario.Who {
        words.take("all") ? .all : .nodes(try nodes(&words))
    }

    func nodes(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> [Int] {
        guard let word = words.first, isList(word) else {
            throw words.expected(known, among: scenario.nodes)
        }
        return Self.expanded(try words.next("nodes")).compactMap(scenario.nodes.firstIndex)
    }

    func node(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> Int {
        guard let word = words.first, let index = scenario.nodes.firstIndex(of: word) else {
            throw words.expected(known, among: scenario.nodes)
        }
        _ = try words.next("a node")
        return index
    }

    private var known: String { "one of the nodes \(scenario.nodes.joined(separator: " "))" }

    /// The names of processes: `B`, or `B#2` for B's second.
    func processes(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> [String] {
        guard let word = words.first else { throw words.expected("processes such as A,B#2") }
        let names = Self.expanded(word)
        if names == ["none"] {
            _ = try words.next("none")
            return []
        }
        guard !names.isEmpty, names.allSatisfy(isProcess) else {
            throw words.expected("processes such as A,B#2", among: scenario.nodes)
        }
        guard Set(names).count == names.count else { throw words.expected("each process once") }
        _ = try words.next("processes")
        return names
    }

    func isProcess(_ name: String) -> Bool {
        let parts = name.split(separator: "#", omittingEmptySubsequences: false).map(String.init)
        guard parts.count <= 2, scenario.nodes.contains(parts[0]) else { return false }
        // A run compares names as text, so `B#02` would match nothing.
        return parts.count == 1 || UInt32(parts[1]).map { $0 > 1 && "\($0)" == parts[1] } == true
    }

    func process(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> String {
        let names = try processes(&words)
        guard names.count == 1 else {
            throw ScenarioSyntaxError(line: words.line, reason: "expected one process")
        }
        return names[0]
    }
}
