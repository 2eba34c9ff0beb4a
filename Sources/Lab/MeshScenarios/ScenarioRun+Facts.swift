import MeshConsensus
import MeshFaults
import MeshSimulator
import MeshWire

// Whether facts hold, and what is so instead.
extension ScenarioRun {
    private func overflowed(from index: Int) -> UInt64 {
        world.faults.counters.reduce(0) {
            $0 + ($1.link.from == index ? $1.counters.overflowed : 0)
        }
    }

    func nodes(_ who: Scenario.Who) -> [Int] {
        switch who {
        case .all:
            world.nodes.indices.filter { world.nodes[$0].process != nil && role($0) != .left }
        case .nodes(let nodes): nodes
        }
    }

    /// The role of a node's process; an engine has none of its own once it has left.
    func role(_ index: Int) -> Role? {
        guard let process = world.nodes[index].process else { return nil }
        return process.role ?? (presence[index] == .left ? .left : nil)
    }

    /// The nodes that a fact is asked of; `all` includes those that left if the fact is about that.
    func subjects(_ who: Scenario.Who, of fact: Scenario.Fact) -> [Int] {
        guard who == .all, fact.isDeparture else { return nodes(who) }
        return world.nodes.indices.filter { world.nodes[$0].process != nil }
    }

    /// Whether nothing contradicts the fact, which is also so when there is nothing to observe.
    func allHold(_ fact: Scenario.Fact, _ who: Scenario.Who, since: Moment) -> Bool {
        switch fact {
        case .sameHash: hashes(who).count <= 1
        case .primaries(let comparison): comparison.holds(UInt64(primaries(who).count))
        case .answer(let label, let pattern):
            labels[label]?.allSatisfy { matches($0.request, issued: $0.issued, pattern) } ?? false
        default: subjects(who, of: fact).allSatisfy { holds(fact, $0, since: since) }
        }
    }

    func matches(_ request: UInt64, issued: Instant, _ pattern: Scenario.AnswerPattern) -> Bool {
        if case .unanswered(let time) = pattern, world.time < issued + time { return false }
        return matches(answers[request], pattern)
    }

    func holds(_ fact: Scenario.Fact, _ index: Int, since: Moment) -> Bool {
        switch fact {
        case .viewChange(let pattern):
            return history.views(of: index, since: since).contains { matches($0, pattern, nil) }
        case .views(let comparison, _):
            return comparison.holds(UInt64(views(counted: fact, index, since: since).count))
        case .event(let event): return history.events(of: index, since: since).contains(event)
        case .merge(let pattern):
            return history.merges(of: index, since: since).contains { matches($0, pattern) }
        case .outcome(let position, let outcome): return self.outcome(position, index) == outcome
        case .count(ScenarioCounters.discarded, let comparison):
            return comparison.holds(discarded[index])
        case .count(ScenarioCounters.overflowed, let comparison):
            return comparison.holds(overflowed(from: index))
        default: break
        }
        guard let process = world.nodes[index].process else { return false }
        switch fact {
        case .view(let pattern):
            guard let view = process.view, view.contains(process.process) else { return false }
            return matches(view, pattern, process)
        case .counter(let comparison): return comparison.holds(process.view?.epoch.counter ?? 0)
        case .role(let role): return self.role(index) == role
        case .value(let key, let value): return self.value(key, of: process) == value
        case .count(let name, let comparison):
            return ScenarioCounters.value(name, of: process.statistics).map(comparison.holds)
                ?? false
        case .relay(let target, let helper): return self.helper(of: process, to: target) == helper
        default: return holds(fact, of: process)
        }
    }

    /// Through whom a process sends to the member with this name.
    private func helper(of process: Process, to target: String) -> String? {
        let member = process.view?.members.first { name(of: $0.process.tag) == target }
        return member.flatMap { process.relay(to: $0.process) }.map { name(of: $0.tag) }
    }

    /// The views that a fact counts: those since its own time, if it names one.
    func views(counted fact: Scenario.Fact, _ index: Int, since: Moment) -> [View] {
        guard case .views(_, let time?) = fact else {
            return history.views(of: index, since: since)
        }
        return history.views(of: index, since: Moment(time: time))
    }

    private func matches(
        _ view: View,
        _ pattern: Scenario.ViewPattern,
        _ process: Process?
    ) -> Bool {
        if let epoch = pattern.epoch, text(view.epoch) != epoch { return false }
        if let leader = pattern.leader, name(of: view.epoch.proposer) != leader { return false }
        if let members = pattern.members,
            view.tags.map(name(of:)).sorted() != members
        {
            return false
        }
        if let parents = pattern.parents, view.parents.map(text).sorted() != parents {
            return false
        }
        if let isPrimary = pattern.isPrimary, (process?.isPrimary ?? view.primary) != isPrimary {
            return false
        }
        if let isUsable = pattern.isUsable, process?.isUsable != isUsable { return false }
        return true
    }

    private func matches(_ report: MergeReport, _ pattern: Scenario.MergePattern) -> Bool {
        (pattern.winner ?? text(report.winner)) == text(report.winner)
            && (pattern.loser ?? text(report.loser)) == text(report.loser)
            && (pattern.fork ?? fork(of: report)) == fork(of: report)
    }

    private func fork(of report: MergeReport) -> String {
        report.fork == .zero ? "none" : text(report.fork)
    }

    /// What the node was told last of a command.
    private func outcome(_ position: String, _ index: Int) -> MergeOutcome? {
        for merge in history.merges(of: index, since: Moment(time: .zero)).reversed() {
            for command in merge.commands where text(command.position) == position {
                return command.outcome
            }
        }
        return nil
    }

    private func hashes(_ who: Scenario.Who) -> Set<[UInt8]> {
        var hashes: Set<[UInt8]> = []
        for index in nodes(who) {
            guard let process = world.nodes[index].process else { continue }
            hashes.insert(process.appliedHash.bytes + process.stateBytes)
        }
        return hashes
    }

    private func primaries(_ who: Scenario.Who) -> Set<Epoch> {
        var epochs: Set<Epoch> = []
        for index in nodes(who) {
            guard let process = world.nodes[index].process, process.isPrimary,
                let view = process.view
            else { continue }
            epochs.insert(view.epoch)
        }
        return epochs
    }

    // MARK: - What is seen

    func seen(_ fact: Scenario.Fact, _ who: Scenario.Who, since: Moment) -> String {
        switch fact {
        case .primaries:
            return "the views considered primary are \(primaries(who).map(text).sorted())"
        case .answer(let label, _):
            let found = labels[label]?.map { text(answers[$0.request]) }
            return found?.joined(separator: ", ") ?? "no command has this label yet"
        default: break
        }
        return subjects(who, of: fact).map { index in
            let process = world.nodes[index].process
            let what = process.map { seen(fact, index, $0, since: since) } ?? "is not running"
            return "\(name(life(index))) \(what)"
        }.joined(separator: "; ")
    }

    private func seen(
        _ fact: Scenario.Fact,
        _ index: Int,
        _ process: Process,
        since: Moment
    ) -> String {
        switch fact {
        case .view, .counter:
            let flags =
                (process.isPrimary ? " primary" : " nonprimary")
                + (process.isUsable ? " usable" : "")
            return process.view.map { text($0, flags: flags) } ?? "has no view"
        case .viewChange, .views:
            let list = views(counted: fact, index, since: since).map { text($0) }
            return "installed \(list.count): \(list.joined(separator: ", "))"
        case .role: return role(index).map { "is \($0)" } ?? "is not in a room"
        case .value(let key, _): return "has \(value(key, of: process) ?? "nothing") in \(key)"
        case .sameHash:
            return "applied \(text(process.applied)), log \(process.appliedHash), "
                + "state \(hexadecimal(SipHash.hash(process.stateBytes)))"
        case .count(ScenarioCounters.discarded, _): return "discarded \(discarded[index])"
        case .count(ScenarioCounters.overflowed, _):
            return "counts \(overflowed(from: index)) overflowed"
        case .count(let name, _):
            return "counts \(ScenarioCounters.value(name, of: process.statistics) ?? 0) \(name)"
        case .relay(let target, _):
            return
                "reaches \(target) \(helper(of: process, to: target).map { "via \($0)" } ?? "directly")"
        case .event:
            let list = history.events(of: index, since: since)
            return "reported the events [\(list.joined(separator: ", "))]"
        case .merge:
            let list = history.merges(of: index, since: since).map { merge in
                "winner \(text(merge.winner)) loser \(text(merge.loser)) fork \(fork(of: merge))"
            }
            return "reported \(list.count) merge(s): \(list.joined(separator: ", "))"
        case .outcome(let position, _):
            let found = outcome(position, index).map { "\($0)" } ?? "nothing"
            return "reported \(found) for \(position)"
        default: return seen(fact, of: process)
        }
    }

    func name(of tag: UInt64) -> String { names[tag] ?? "?" }

    func text(_ epoch: Epoch) -> String { "\(epoch.counter)@\(name(of: epoch.proposer))" }

    func text(_ position: Position) -> String { "\(text(position.epoch)):\(position.index)" }

    func text(_ view: View, flags: String? = nil) -> String {
        let members = view.tags.map(name(of:)).sorted().joined(separator: ",")
        let parents = view.parents.map(text).sorted().joined(separator: ",")
        return "view \(text(view.epoch)) members \(members)"
            + (parents.isEmpty ? "" : " parents \(parents)")
            + (flags ?? (view.primary ? " primary" : " nonprimary"))
    }
}

extension ScenarioRun {
    /// Writes down what a merge made of the other branch, command by command.
    func tell(_ report: MergeReport, to node: Int) {
        note(
            node,
            "merged \(text(report.loser)) into \(text(report.winner)), fork \(fork(of: report))"
        )
        for command in report.commands {
            note(node, "outcome \(text(command.position)) \(command.outcome)")
        }
        history.record(report, on: node, at: world.time)
    }
}
