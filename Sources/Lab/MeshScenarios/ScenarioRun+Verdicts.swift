import MeshConsensus
import MeshSimulator
import MeshWire

// The verdicts of `expect` and `never`, and what counts as an observation for each fact.
extension ScenarioRun {
    // MARK: - Expectations

    func expect(
        _ who: Scenario.Who,
        _ facts: [Scenario.Fact],
        within: Duration
    ) throws(ScenarioFailure) {
        let since: Moment = mark
        let limit: Instant = max(world.time, acted + within)
        if let deadline = deadlines.missedDeadline(of: statement, at: world.time) {
            throw failure(
                "it did not hold by \(Self.text(deadline)); `within` counts from the last action, "
                    + "so raise it, or remove it to check right after the previous `expect`"
            )
        }
        for case .answer(let label, .unanswered(let time)) in facts {
            guard let issued = labels[label]?.last?.issued, world.time < issued + time else {
                continue
            }
            _ = try wait(until: issued + time) {
                observeDeadlines()
                return false
            }
        }
        _ = try wait(until: max(limit, world.time)) {
            observeDeadlines()
            return areMet(facts, who)
        }
        let time: String = Self.text(world.time)
        if let fact = facts.first(where: { !allHold($0, who, since: since) }) {
            throw failure(
                "at \(time) \(seen(fact, who, since: since))",
                observations: evidence(for: fact, who, since: since).count
            )
        }
        for fact in facts {
            let evidence: Evidence = self.evidence(for: fact, who, since: since)
            let gap: String = evidence.isSufficient ? "" : self.gap(in: evidence, for: fact, who)
            try ledger.pass(statement, on: evidence, otherwise: "at \(time) \(gap)")
        }
    }

    private func areMet(_ facts: [Scenario.Fact], _ who: Scenario.Who) -> Bool {
        facts.allSatisfy { fact in
            guard allHold(fact, who, since: mark) else { return false }
            // Waiting would satisfy an upper bound on views in the first instant of its window.
            if case .views = fact { return true }
            return evidence(for: fact, who, since: mark).isSufficient
        }
    }

    private func observeDeadlines() {
        deadlines.observe(at: world.time) { who, claims in
            areMet(claims.map { $0.fact.numbered(round) }, who)
        }
    }

    /// Reads the nodes once.
    private func evidence(for fact: Scenario.Fact, _ who: Scenario.Who, since: Moment) -> Evidence {
        if case .answer(let label, _) = fact { return Evidence(count: labels[label]?.count ?? 0) }
        var evidence: Evidence = fact.emptyEvidence(about: who)
        for index in subjects(who, of: fact) where isObservable(fact, index, since: since) {
            evidence.add(from: index)
        }
        return evidence
    }

    /// Whether a node has the state that a fact speaks of, so that reading it proves something.
    private func isObservable(_ fact: Scenario.Fact, _ index: Int, since: Moment) -> Bool {
        guard let process = world.nodes[index].process else {
            // What a node reported before it stopped remains an observation.
            switch fact {
            case .viewChange, .event, .merge, .outcome: return holds(fact, index, since: since)
            default: return false
            }
        }
        switch fact {
        case .role, .view, .viewChange, .event, .merge, .outcome, .answer: return true
        case .views(_, let time):
            return presence[index] != .outside
                && (world.time > time ?? since.time
                    || !views(counted: fact, index, since: since).isEmpty)
        case .count: return process.role != nil && presence[index] != .outside
        case .counter, .primaries, .sameHash: return process.view != nil
        case .relay(let target, _):
            return process.view?.tags.contains {
                $0 != process.process.tag && name(of: $0) == target
            } == true
        case .value(let key, _) where value(key, of: process) != nil: return true
        case .value, .conflict, .noConflicts, .session, .participants, .away, .lead:
            return process.view != nil && hasSubject(of: fact, in: process)
        }
    }

    /// Explains why the evidence for an expectation is insufficient.
    private func gap(in evidence: Evidence, for fact: Scenario.Fact, _ who: Scenario.Who) -> String
    {
        let candidates: [Int] = who == .all ? subjects(who, of: fact) : evidence.missingNodes
        if evidence.count > 0, evidence.missingNodes.isEmpty {
            return "there is only one replica to compare"
        }
        guard let index = candidates.first else { return "no node is running in the room" }
        let node: String = name(life(index))
        guard let process = world.nodes[index].process else { return "\(node) is not running" }
        guard process.view != nil else { return "\(node) is not in a room" }
        switch fact {
        case .views: return "no time has passed in which to count views; check `since`"
        case .relay(let target, _): return "\(target) is not a peer in the view of \(node)"
        default:
            return scenario.layer == .consensus
                ? "this layer has no sessions; use `layer engine`"
                : "\(node) does not have that session"
        }
    }

    // MARK: - Bans

    /// Checks the bans in force on the node that has just taken a step, or else on every node.
    func checkBans(after node: Int? = nil) throws(ScenarioFailure) {
        for place in bans.indices where bans[place].applies(at: world.time) {
            let (who, fact, since) = (bans[place].who, bans[place].fact, bans[place].since)
            let watched: [Int] = watchedNodes(who, fact, only: node)
            if case .answer(let label, _) = fact {
                let answered: Int? = labels[label]?.count { command in
                    if case .ended? = answers[command.request] { return false }
                    return answers[command.request] != nil
                }
                bans[place].evidence = Evidence(count: answered ?? 0)
            } else if world.time > since.time {
                for index in watched where canShow(fact, index, who, since: since) {
                    bans[place].evidence.add(from: index)
                }
            }
            guard let culprit = culprit(of: fact, who, among: watched, since: since) else {
                continue
            }
            throw ScenarioFailure(
                line: bans[place].statement.line,
                statement: bans[place].statement.text,
                reason: "\(culprit): \(seen(fact, who, since: since))",
                observations: max(1, bans[place].evidence.count)
            )
        }
    }

    /// Judges the bans at the end of the run.
    func passBans() throws(ScenarioFailure) {
        for ban in bans {
            let gap: String = self.gap(in: ban)
            try ledger.pass(ban.statement, on: ban.evidence, otherwise: gap)
        }
    }

    private func watchedNodes(_ who: Scenario.Who, _ fact: Scenario.Fact, only node: Int?) -> [Int]
    {
        let candidates: [Int] = node.map { [$0] } ?? Array(world.nodes.indices)
        if case .nodes(let named) = who { return candidates.filter(named.contains) }
        // The step in which a node leaves can report what a ban forbids.
        return candidates.filter {
            world.nodes[$0].process != nil
                && (fact.isHistorical || fact.isDeparture || role($0) != .left)
        }
    }

    /// Whether a node could break a ban now, so that not breaking it is an observation.
    private func canShow(
        _ fact: Scenario.Fact,
        _ index: Int,
        _ who: Scenario.Who,
        since: Moment
    ) -> Bool {
        world.nodes[index].process != nil && !world.nodes[index].isPaused
            && presence[index] != .outside && history.hasRoom
            && (who != .all || role(index) != .left) && isObservable(fact, index, since: since)
    }

    /// The first node that shows a forbidden fact; the nodes together are called `all`.
    private func culprit(
        of fact: Scenario.Fact,
        _ who: Scenario.Who,
        among watched: [Int],
        since: Moment
    ) -> String? {
        switch fact {
        case .answer(let label, let pattern):
            labels[label]?.contains { matches($0.request, issued: $0.issued, pattern) } == true
                ? label : nil
        case .sameHash, .primaries: allHold(fact, who, since: since) ? "all" : nil
        default: watched.first { holds(fact, $0, since: since) }.map { name(life($0)) }
        }
    }

    /// Explains why the evidence for a ban would be insufficient.
    private func gap(in ban: ScenarioBan) -> String {
        if case .answer(let label, _) = ban.fact { return "the command `\(label)` got no answer" }
        guard world.time > ban.since.time else {
            return "no time passed after it; add a range such as `in 3s..10s`, or a later `at`"
        }
        let missing: [String] = ban.evidence.missingNodes.map { scenario.nodes[$0] }
        let nodes: String = missing.isEmpty ? "the nodes" : missing.joined(separator: ",")
        let end: Instant = ban.range?.upperBound ?? world.time
        return "from \(Self.text(ban.since.time)) to \(Self.text(end)), \(nodes) did not run, "
            + "or lacked the room, session or peer that the fact is about"
    }
}
