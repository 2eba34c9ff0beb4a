import MeshConsensus
import MeshWire

/// A point in a run, which also orders what happens at one instant.
struct Moment: Comparable {
    var time: Instant
    /// How many entries the history had by then; zero precedes everything at ``time``.
    var serial: Int = 0

    static func < (left: Moment, right: Moment) -> Bool {
        (left.time, left.serial) < (right.time, right.serial)
    }
}

/// The views, events and merges that each node has reported during a run.
struct ScenarioHistory {
    private typealias Log<Entry> = [(moment: Moment, entry: Entry)]

    private var views: [Log<View>]
    private var events: [Log<String>]
    private var merges: [Log<MergeReport>]
    private var count: Int = 0
    /// Whether any node has installed a view.
    private(set) var hasRoom: Bool = false

    init(nodes: Int) {
        views = Array(repeating: [], count: nodes)
        events = Array(repeating: [], count: nodes)
        merges = Array(repeating: [], count: nodes)
    }

    /// The moment after everything recorded so far.
    func moment(at time: Instant) -> Moment { Moment(time: time, serial: count) }

    mutating func record(_ view: View, on node: Int, at time: Instant) {
        let moment: Moment = nextMoment(at: time)
        views[node].append((moment, view))
        hasRoom = true
    }

    mutating func record(_ event: some ScenarioEvent, on node: Int, at time: Instant) {
        let moment: Moment = nextMoment(at: time)
        events[node].append((moment, event.rawValue))
    }

    mutating func record(_ merge: MergeReport, on node: Int, at time: Instant) {
        let moment: Moment = nextMoment(at: time)
        merges[node].append((moment, merge))
    }

    func views(of node: Int, since: Moment) -> [View] { Self.entries(views[node], since) }

    func events(of node: Int, since: Moment) -> [String] { Self.entries(events[node], since) }

    func merges(of node: Int, since: Moment) -> [MergeReport] { Self.entries(merges[node], since) }

    private mutating func nextMoment(at time: Instant) -> Moment {
        defer { count += 1 }
        return moment(at: time)
    }

    private static func entries<Entry>(_ log: Log<Entry>, _ since: Moment) -> [Entry] {
        let start: Int = log.lastIndex { $0.moment < since }.map { $0 + 1 } ?? 0
        return start == log.count ? [] : log[start...].map(\.entry)
    }
}
