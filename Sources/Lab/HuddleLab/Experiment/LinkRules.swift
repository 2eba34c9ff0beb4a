/// The `links` of an experiment, as groups of links that have the same settings.
struct LinkRules {
    private struct Group {
        var pairs: [NodePair]
        var settings: LinkSettings = LinkSettings()
        /// The conditions that a rule gives to only some links, and that the matrix therefore leaves alone.
        var own: [Matrix.Assignment] = []
    }

    private var groups: [Group]
    /// The conditions that a rule gives to all links.
    private var common: [Matrix.Assignment] = []
    private let traces: TraceLibrary

    init(_ list: JSON5?, nodes: NodeNames, traces: TraceLibrary) throws(FileError) {
        let all: [NodePair] = NodePair.all(
            from: Array(nodes.all.indices),
            to: Array(nodes.all.indices)
        )
        self.traces = traces
        groups = [Group(pairs: all)]
        for item in try list?.list(limit: 64) ?? [] {
            let fields: Fields = try Fields(
                item,
                keys: ["between", "from", "to"] + LinkSettings.keys
            )
            let selected: Set<NodePair> = Set(try nodes.pairs(of: fields, at: item))
            let conditions: [Matrix.Assignment] = fields.members.filter {
                LinkSettings.keys.contains($0.key)
            }
            let isForAll: Bool = selected.count == all.count
            if isForAll { common += conditions }
            for index in groups.indices where groups[index].pairs.contains(where: selected.contains)
            {
                var changed: Group = groups[index]
                changed.pairs.removeAll { !selected.contains($0) }
                try changed.settings.apply(conditions, traces: traces)
                changed.own.removeAll { old in
                    conditions.contains {
                        $0.key == "profile" || LinkSettings.compete($0.key, old.key)
                    }
                }
                if !isForAll { changed.own += conditions }
                groups[index].pairs.removeAll(where: selected.contains)
                groups.append(changed)
            }
            groups.removeAll(where: \.pairs.isEmpty)
        }
    }

    /// Returns the conditions of rules for all links that the matrix's would replace.
    func replaced(by overrides: [Matrix.Assignment]) -> [Matrix.Assignment] {
        common.filter { old in overrides.contains { LinkSettings.compete($0.key, old.key) } }
    }

    /// Returns the links of one cell of the matrix.
    func schedule(
        with overrides: [Matrix.Assignment],
        faults: [Fault],
        duration: Double
    ) throws(FileError) -> LinkSchedule {
        var schedule: LinkSchedule = LinkSchedule()
        var unused: [Matrix.Assignment] = overrides
        for var group in groups {
            let applied: [Matrix.Assignment] = overrides.filter { new in
                !group.own.contains { LinkSettings.compete($0.key, new.key) }
            }
            unused.removeAll { old in applied.contains { $0.key == old.key } }
            // A profile replaces all settings, so the link's own go on top of it.
            let kept: [Matrix.Assignment] =
                applied.contains { $0.key == "profile" } ? group.own : []
            try group.settings.apply(applied + kept, traces: traces)
            try schedule.add(
                group.pairs,
                settings: group.settings,
                faults: faults,
                duration: duration,
                traces: traces
            )
        }
        guard let (key, value) = unused.first else { return schedule }
        throw value.error(
            "every link has a rule of its own for '\(key)'; to vary one of them, give it the value \"${\(key)}\""
        )
    }
}
