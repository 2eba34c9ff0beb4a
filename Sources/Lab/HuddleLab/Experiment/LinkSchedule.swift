import MeshFaults
import MeshWire

/// The conditions of one direction from a point in time, in seconds since the start of a run.
struct LinkPhase: Codable, Sendable {
    let start: Double
    /// The conditions in the words of the file.
    let text: String
    /// When its trace began, if it has one.
    var traceStart: Double
}

/// The conditions of every link throughout one run.
struct LinkSchedule: Sendable {
    /// The first phase of each link is the one before any `link` fault.
    private(set) var phases: [NodePair: [LinkPhase]] = [:]
    /// The meaning of each phase's text.
    private(set) var conditions: [String: LinkConditions] = [:]
    /// The settings that have no effect.
    private(set) var warnings: [String] = []
    /// The rate of the slowest bottleneck in front of each link, in bits per second.
    private var limits: [NodePair: Double] = [:]

    mutating func limit(_ pairs: [NodePair], to rate: Double) {
        for pair in pairs { limits[pair] = min(limits[pair] ?? rate, rate) }
    }

    /// Adds links that start with the same settings, and applies the timeline's `link` faults to them.
    mutating func add(
        _ pairs: [NodePair],
        settings: LinkSettings,
        faults: [Fault],
        duration: Double,
        traces: TraceLibrary
    ) throws(FileError) {
        let changes: [Fault] = faults.filter { $0.change != nil }
        let groups: [[Int]: [NodePair]] = Dictionary(grouping: pairs) { pair in
            changes.indices.filter { changes[$0].change?.pairs.contains(pair) == true }
        }
        for (indices, members) in groups.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            let own: [Fault] = indices.map { changes[$0] }
            var list: [LinkPhase] = [try phase(at: -1, settings, under: [], traces)]
            for time in Set(own.flatMap { [$0.start, $0.end ?? duration] }).sorted()
            where time < duration {
                let active: [Fault] = own.filter { $0.start <= time && time < $0.end ?? duration }
                list.append(try phase(at: time, settings, under: active, traces))
            }
            for pair in members { phases[pair] = list }
        }
    }

    /// The longest one-way delay of any link at any time.
    var longestDelay: Duration { conditions.values.map { $0.delay + $0.jitter }.max() ?? .zero }

    /// Whether the conditions of a link change at exactly this time.
    func changes(_ pair: NodePair, at time: Double) -> Bool {
        let list: [LinkPhase] = phases[pair] ?? []
        return zip(list, list.dropFirst()).contains {
            $1.start == time && ($0.text != $1.text || $0.traceStart != $1.traceStart)
        }
    }

    /// Whether a link only delays at this time: it drops nothing, and its capacity has no limit.
    func onlyDelays(_ pair: NodePair, at time: Double) -> Bool {
        guard limits[pair] == nil else { return false }
        guard let phase = phases[pair]?.last(where: { $0.start <= time }),
            var link = conditions[phase.text]
        else { return true }
        (link.delay, link.jitter, link.distribution, link.keepsOrder) = (
            .zero, .zero, .uniform, false
        )
        if link.loss.mean == 0 { link.loss = .none }
        return link.isPerfect
    }

    /// Makes every trace begin at this share of its length, from 0 to 1.
    mutating func offsetTraces(by share: Double) {
        phases = phases.mapValues { [conditions] list in
            list.map { phase in
                var moved: LinkPhase = phase
                moved.traceStart -=
                    (share * Double(conditions[phase.text]?.trace?.period ?? 0)).rounded(.down)
                    / 1000
                return moved
            }
        }
    }

    /// Returns the mean capacity of a link during an interval, in bits per second; infinite without a limit.
    func capacity(of pair: NodePair, during interval: Range<Double>) -> Double {
        let list: [LinkPhase] = phases[pair] ?? []
        var bits: Double = 0
        for (phase, end) in zip(list, list.dropFirst().map(\.start) + [.infinity]) {
            let part: Range<Double> = (phase.start..<end).clamped(to: interval)
            guard !part.isEmpty, let link = conditions[phase.text], !link.isDown else { continue }
            guard let trace = link.trace else {
                bits +=
                    (link.rateBitsPerSecond.map(Double.init) ?? .infinity)
                    * (part.upperBound - part.lowerBound)
                continue
            }
            let counts: [Int] = [part.lowerBound, part.upperBound].map {
                trace.opportunities(before: .seconds($0 - phase.traceStart))
            }
            bits += Double((counts[1] - counts[0]) * LinkTrace.opportunityBytes * 8)
        }
        return min(bits / (interval.upperBound - interval.lowerBound), limits[pair] ?? .infinity)
    }

    private mutating func phase(
        at time: Double,
        _ base: LinkSettings,
        under faults: [Fault],
        _ traces: TraceLibrary
    ) throws(FileError) -> LinkPhase {
        var (settings, traceStart): (LinkSettings, Double) = (base, 0)
        for fault in faults {
            let members: [(key: String, value: JSON5)] = fault.change?.members ?? []
            try settings.apply(members, traces: traces)
            if members.contains(where: { $0.key == "trace" }) { traceStart = fault.start }
        }
        let text: String = settings.text
        if conditions[text] == nil, let parser = try? traces.parse(text) {
            (conditions[text], warnings) = (parser.conditions, warnings + parser.warnings)
        }
        return LinkPhase(start: time, text: text, traceStart: traceStart)
    }
}
