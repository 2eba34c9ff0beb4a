import MeshSimulator

/// Refuses statements that name a label, key, value, session or process that cannot exist.
///
/// A `never` or a `none` about a misspelt name would otherwise hold in every run.
struct ScenarioReferences {
    /// A command that changes a key, which may contain `@`.
    private struct Write {
        let key: String
        /// `nil` for `add`, which can produce any number.
        let value: String?
    }

    private let scenario: Scenario
    private let statements: [Scenario.Statement]
    private let restarts: [Int]
    private var writes: [Write] = []
    private var sessions: [String] = []
    private var labels: [(name: String, verb: Scenario.Verb)] = []
    private var line: Int = 1

    /// `restarts` says how often each node is restarted.
    init(_ scenario: Scenario, restarts: [Int]) {
        self.scenario = scenario
        self.restarts = restarts
        statements = scenario.body.flattened
        for statement in statements {
            guard case .command(_, let verb, let label, _) = statement.action else { continue }
            if let label { labels.append((label, verb)) }
            switch verb {
            case .put(let key, let value, _), .compareAndSet(let key, _, let value, _):
                writes.append(Write(key: key, value: value))
            case .add(let key, _, _): writes.append(Write(key: key, value: nil))
            case .startSession(let name, _, _, _, _): sessions.append(name)
            default: break
            }
        }
    }

    /// Throws for the first statement with an unknown name.
    mutating func check() throws(ScenarioSyntaxError) {
        for statement in statements {
            line = statement.line
            switch statement.action {
            case .command(_, let verb, let label, let answer):
                var mayFail: Bool = label != nil
                if case .refused? = answer { mayFail = true }
                try check(verb, mayFail: mayFail)
            case .expect(_, let claims, _):
                for claim in claims { try check(claim.fact, isBan: false) }
            case .never(_, let claims):
                for claim in claims { try check(claim.fact, isBan: true) }
            case .at, .after, .network, .repeated: break
            }
        }
    }

    /// A command may name an unknown session only if the scenario can look at its refusal.
    private func check(_ verb: Scenario.Verb, mayFail: Bool) throws(ScenarioSyntaxError) {
        guard scenario.layer == .engine else { return }
        switch verb {
        case .put(let key, _, let demands), .add(let key, _, let demands),
            .compareAndSet(let key, _, _, let demands):
            try check(demands)
            try checkSession(ofKey: key, mayBeUnknown: mayFail)
        case .delete(let key): try check(key: key, values: [], isBan: false)
        case .read(let key, _), .acknowledgeConflict(let key):
            try checkSession(ofKey: key, mayBeUnknown: mayFail)
        case .startSession(_, _, _, _, let demands): try check(demands)
        case .joinSession(let name), .leaveSession(let name), .endSession(let name, _),
            .send(let name, _), .requestState(let name, _), .takeLead(let name),
            .giveLead(let name, _), .propose(let name, _):
            if !mayFail { try check(session: name) }
        case .create, .join, .leave, .kick, .adoptPrimary: break
        }
    }

    private func check(_ demands: Scenario.Demands) throws(ScenarioSyntaxError) {
        guard demands.requiresPrimary else { return }
        throw error("`require primary` has no effect on the engine layer; use `layer consensus`")
    }

    private func check(_ fact: Scenario.Fact, isBan: Bool) throws(ScenarioSyntaxError) {
        switch fact {
        case .view(let view), .viewChange(let view):
            try check(processes: (view.members ?? []) + (view.parents ?? []))
            try check(processes: [view.epoch, view.leader])
        case .views(let comparison, _), .counter(let comparison), .primaries(let comparison),
            .count(_, let comparison):
            if comparison.relation == .atLeast, comparison.number == 0 {
                throw error("`>= 0` is always true; use a larger number, or `<=`")
            }
        case .value(let key, let value): try check(key: key, values: [value], isBan: isBan)
        case .conflict(let key, let kept, let lost):
            try check(key: key, values: [kept, lost], isBan: isBan)
        case .relay(let target, let helper): try check(processes: [target, helper])
        case .answer(let label, let pattern): try check(label: label, pattern, isBan: isBan)
        case .merge(let merge): try check(processes: [merge.winner, merge.loser, merge.fork])
        case .outcome(let position, _): try check(processes: [position])
        case .session(let name, _): try check(session: name)
        case .participants(let name, let processes, let lead):
            try check(session: name)
            try check(processes: processes + [lead])
        case .away(let name, let processes):
            try check(session: name)
            try check(processes: processes)
        case .lead(let name, let lead):
            try check(session: name)
            try check(processes: [lead])
        case .role, .sameHash, .event, .noConflicts: break
        }
    }

    private func check(
        label: String,
        _ pattern: Scenario.AnswerPattern,
        isBan: Bool
    ) throws(ScenarioSyntaxError) {
        let verbs: [Scenario.Verb] = labels.filter { $0.name == label }.map(\.verb)
        guard !verbs.isEmpty else {
            throw error("no command is labelled `\(label)`", near: label, among: labels.map(\.name))
        }
        let keys: [String] = verbs.compactMap {
            if case .read(let key, _) = $0 { key } else { nil }
        }
        switch pattern {
        case .ok(let position, _):
            guard keys.count < verbs.count else {
                throw error("`\(label)` is a read; its result is `value V`, never `ok`")
            }
            try check(processes: [position])
        case .value(let value, _, _):
            guard !keys.isEmpty else { throw error("`\(label)` is not a read, so it has no value") }
            if isBan, let value { try check(value: value, among: writes) }
        case .refused, .unanswered: break
        }
    }

    private func check(key: String, values: [String?], isBan: Bool) throws(ScenarioSyntaxError) {
        if isBan, key.contains("@") {
            throw error("`never` outlasts an iteration, so its key cannot contain `@`")
        }
        try checkSession(ofKey: key, mayBeUnknown: false)
        // A merge can move a value into another session of the same slot.
        func local(_ key: String) -> String {
            scenario.layer == .engine ? String(key.drop { $0 != "/" }) : key
        }
        let matching: [Write] = writes.filter { Self.canCoincide(local($0.key), local(key)) }
        guard !matching.isEmpty else {
            throw error("no command writes the key `\(key)`", near: key, among: writes.map(\.key))
        }
        // An expectation of a value that is never written fails by itself, and shows what is there.
        guard isBan else { return }
        for case let value? in values { try check(value: value, among: matching) }
    }

    private func check(value: String, among writes: [Write]) throws(ScenarioSyntaxError) {
        let isNumber: Bool = Int64(value) != nil
        if writes.contains(where: { $0.value == value || ($0.value == nil && isNumber) }) { return }
        throw error(
            "no command writes the value `\(value)` there",
            near: value,
            among: writes.compactMap(\.value).filter { $0.utf8.count <= 64 }
        )
    }

    /// Whether two keys are equal for some number in place of the `@` in one of them.
    private static func canCoincide(_ left: String, _ right: String) -> Bool {
        func produces(_ pattern: String, _ key: String) -> Bool {
            guard let place = pattern.firstIndex(of: "@") else { return false }
            let digits: Substring = key.dropFirst(pattern[..<place].count).prefix(7)
            return digits.indices.contains { end in
                Int(digits[...end]).map { Scenario.key(pattern, inRound: $0) } == key
            }
        }
        return left == right || produces(left, right) || produces(right, left)
    }

    private func checkSession(ofKey key: String, mayBeUnknown: Bool) throws(ScenarioSyntaxError) {
        guard scenario.layer == .engine else { return }
        guard let slash = key.firstIndex(of: "/") else {
            throw error(
                "expected SESSION/KEY on the engine layer, found `\(key)`; use `start s` and "
                    + "`join s`, then `s/\(key)`"
            )
        }
        if !mayBeUnknown { try check(session: String(key[..<slash])) }
    }

    private func check(session name: String) throws(ScenarioSyntaxError) {
        guard scenario.layer == .engine else {
            throw error("this layer has no sessions; use `layer engine`")
        }
        if sessions.contains(where: { Self.canCoincide($0, name) }) { return }
        throw error("no command starts the session `\(name)`", near: name, among: sessions)
    }

    /// Checks the incarnations in processes, epochs and positions: `B#2`, `3@B#2` and `3@B#2:7`.
    private func check(processes: [String?]) throws(ScenarioSyntaxError) {
        for case let text? in processes {
            for word in text.split(whereSeparator: { $0 == "@" || $0 == ":" }) {
                let parts: [Substring] = word.split(separator: "#")
                guard let name = parts.first, let node = scenario.nodes.firstIndex(of: String(name))
                else { continue }
                let incarnation: Int = parts.last.flatMap { Int($0) } ?? 1
                let starts: Int = restarts[node] + (scenario.down.contains(node) ? 0 : 1)
                guard incarnation > starts else { continue }
                throw error("`\(word)` never runs; the scenario starts \(name) \(starts) time(s)")
            }
        }
    }

    private func error(
        _ reason: String,
        near word: String = "",
        among names: [String] = []
    ) -> ScenarioSyntaxError {
        ScenarioSyntaxError(
            line: line,
            reason: reason + ScenarioWords.hint(for: word, among: names)
        )
    }
}
