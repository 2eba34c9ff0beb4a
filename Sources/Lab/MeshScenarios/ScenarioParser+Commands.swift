import MeshConsensus
import MeshSession
import MeshSimulator
import MeshWire

// What applications ask, and how they are answered.
extension ScenarioParser {
    /// How long a command may take unless the text says.
    static let patience = Duration.seconds(1)

    func command(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> Scenario.Action {
        let who = Scenario.Who.nodes(try nodes(&words))
        let verb = try verb(&words)
        let label: String? = words.take("as") ? try words.next("a label") : nil
        let answer: Scenario.AnswerPattern? = words.take("->") ? try answer(&words) : nil
        return .command(who: who, verb, label: label, answer: answer)
    }

    private func verb(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> Scenario.Verb {
        if words.take("create") {
            _ = words.take("room")
            return .create
        }
        if words.take("join") {
            if words.take("via") { return .join(via: try node(&words)) }
            guard let word = words.first, !isEnd(word) else { return .join(via: nil) }
            let session = try words.next("a session")
            _ = words.take("in") && words.take("order")
            return .joinSession(session)
        }
        if words.take("leave") {
            guard let word = words.first, !isEnd(word) else { return .leave }
            return .leaveSession(try words.next("a session"))
        }
        if words.take("adopt") { return .adoptPrimary }
        if words.take("remove") { return .kick(try process(&words)) }
        if words.take("put") {
            let key = try words.next("a key")
            let value = try Self.payload("a value", &words)
            return .put(key: key, value: value, try demands(&words))
        }
        if words.take("add") {
            let key = try words.next("a key")
            let amount: Int64 = try words.number("a number")
            return .add(key: key, amount: amount, try demands(&words))
        }
        if words.take("cas") {
            let key = try words.next("a key")
            let expected = try words.next("the value to compare with")
            let value = try words.next("a value")
            return .compareAndSet(
                key: key,
                expected: expected,
                value: value,
                try demands(&words)
            )
        }
        if words.take("read") {
            let key = try words.next("a key")
            let isLocal = words.take("local")
            if !isLocal { _ = words.take("linearizable") }
            return .read(key: key, isLocal: isLocal)
        }
        if let verb = try sessionVerb(&words) { return verb }
        throw words.expected(
            "a verb: create, join, leave, adopt, remove, put, add, cas, read, start, end, take, "
                + "give, ack, send, propose, state, delete"
        )
    }

    private func sessionVerb(
        _ words: inout ScenarioWords
    ) throws(ScenarioSyntaxError) -> Scenario.Verb? {
        if words.take("start") {
            let session = try words.next("a session")
            let activity = words.take("activity") ? try words.next("an activity") : "activity"
            let slot = words.take("slot") ? try words.next("a slot") : ""
            var mode = LeadMode.fixed
            if words.take("lead") {
                switch words.first {
                case "fixed": mode = .fixed
                case "switchable": mode = .switchable
                case "none": mode = .none
                default:
                    throw words.expected(
                        "fixed, switchable or none after `lead`",
                        among: ["fixed", "switchable", "none"]
                    )
                }
                _ = try words.next("a lead mode")
            }
            return .startSession(
                session,
                activity: activity,
                slot: slot,
                mode,
                try demands(&words)
            )
        }
        if words.take("end") {
            let session = try words.next("a session")
            return .endSession(session, try demands(&words))
        }
        if words.take("take") { return .takeLead(try words.next("a session")) }
        if words.take("delete") { return .delete(key: try words.next("a key")) }
        if words.take("ack") { return .acknowledgeConflict(key: try words.next("a key")) }
        if words.take("send") {
            let session: String = try words.next("a session")
            return .send(session: session, text: try Self.payload("a message", &words))
        }
        if words.take("propose") {
            let session: String = try words.next("a session")
            return .propose(session: session, text: try words.next("a move"))
        }
        if words.take("state") {
            return .requestState(session: try words.next("a session"), isStale: words.take("stale"))
        }
        if words.take("give") {
            let session = try words.next("a session")
            guard words.take("to") else { throw words.expected("`to PROCESS`") }
            return .giveLead(session, to: try process(&words))
        }
        return nil
    }

    /// Takes a value or a message; `x*1000` stands for a thousand times x.
    private static func payload(
        _ what: String,
        _ words: inout ScenarioWords
    ) throws(ScenarioSyntaxError) -> String {
        guard let word = words.first, let star = word.lastIndex(of: "*"), star > word.startIndex
        else { return try words.next(what) }
        let (unit, factor): (Substring, Substring) = (word[..<star], word[star...].dropFirst())
        let digits: Substring = factor.first == "-" ? factor.dropFirst() : factor
        guard Int(factor) != nil || (!digits.isEmpty && digits.allSatisfy(\.isNumber)) else {
            return try words.next(what)
        }
        guard let count = Int(factor), count > 0, count <= Limits.messageBytes / unit.utf8.count
        else { throw words.expected("\(what) of 1 byte to \(Limits.messageBytes >> 20) MiB") }
        _ = try words.next(what)
        return String(repeating: String(unit), count: count)
    }

    private func isEnd(_ word: String) -> Bool { word == "->" || word == "as" }

    private func demands(
        _ words: inout ScenarioWords
    ) throws(ScenarioSyntaxError) -> Scenario.Demands {
        var demands = Scenario.Demands()
        while let word = words.first, !isEnd(word) {
            if words.take("level") {
                switch words.first {
                case "sequenced": demands.level = .sequenced
                case "majority": demands.level = .majority
                case "all": demands.level = .all
                case "durable": demands.level = .durable
                default:
                    throw words.expected(
                        "sequenced, majority, all or durable",
                        among: ["sequenced", "majority", "all", "durable"]
                    )
                }
                _ = try words.next("a level")
            } else if words.take("require") {
                guard words.take("primary") else { throw words.expected("`primary`") }
                demands.requiresPrimary = true
            } else {
                throw words.expected("`level LEVEL`, `require primary`, `as LABEL` or `->`")
            }
        }
        return demands
    }

    /// `ok [POSITION] [within T]`, `refused [REASON] [within T]`,
    /// `value V [primary|nonprimary] [within T]` or `unanswered for T`.
    ///
    /// A fact has a time of its own and no `within` here.
    func answer(
        _ words: inout ScenarioWords,
        isFact: Bool = false
    ) throws(ScenarioSyntaxError) -> Scenario.AnswerPattern {
        func hasDetail() -> Bool { ![nil, "within", "in"].contains(words.first) }
        func within() throws(ScenarioSyntaxError) -> Duration {
            !isFact && words.take("within") ? try words.time() : Self.patience
        }
        if words.take("ok") {
            let position: String? = hasDetail() ? try self.position(&words) : nil
            return .ok(position, within: try within())
        }
        if words.take("refused") {
            let reason: String? = hasDetail() ? try refusal(&words) : nil
            return .refused(reason, within: try within())
        }
        if words.take("value") {
            let value = try words.next("a value or none")
            var isPrimary: Bool?
            if words.take("primary") { isPrimary = true }
            if words.take("nonprimary") { isPrimary = false }
            return .value(
                value == "none" ? nil : value,
                isPrimary: isPrimary,
                within: try within()
            )
        }
        if words.take("unanswered") {
            guard words.take("for") else { throw words.expected("`for TIME`") }
            return .unanswered(try words.time())
        }
        throw words.expected("ok, refused, value or unanswered")
    }

    /// The name of a reason, or `suspended(HAVE,NEED)`.
    private func refusal(_ words: inout ScenarioWords) throws(ScenarioSyntaxError) -> String {
        if let word = words.first, word.hasPrefix("suspended("), word.hasSuffix(")") {
            let numbers: [Int] = word.split { "(,)".contains($0) }.compactMap { Int($0) }
            guard numbers.count == 2, word == "suspended(\(numbers[0]),\(numbers[1]))" else {
                throw words.expected("a reason such as suspended(1,2)")
            }
            return try words.next("a reason")
        }
        return try words.name("reasons", among: ScenarioRefusal.names(on: scenario.layer))
    }
}
