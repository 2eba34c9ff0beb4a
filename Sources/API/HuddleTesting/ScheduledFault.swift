/// A fault with its time, as ``RandomFaults`` draws it.
public struct ScheduledFault: Hashable, Sendable, CustomStringConvertible {
    /// What a fault does to its nodes.
    public struct Kind: Hashable, Sendable, CustomStringConvertible {
        /// Cuts the nodes off from all others.
        public static let partition: Kind = Kind(description: "partition")
        /// Crashes one node, and restarts it at the end.
        public static let kill: Kind = Kind(description: "kill")
        /// Freezes one node.
        public static let pause: Kind = Kind(description: "pause")
        /// Gives the links of one node heavy loss or a long delay.
        public static let link: Kind = Kind(description: "link")
        /// Crashes the nodes, loses what their disks have not synced, and restarts them at the end.
        public static let powerCut: Kind = Kind(description: "power-cut")
        /// Every kind.
        public static let all: [Kind] = [partition, kill, pause, link, powerCut]

        /// The kinds that only real programs have.
        package static let ofDisks: [Kind] = ["disk-full", "sync-error"].map(Kind.init)

        /// The kind's name in experiment files.
        public let description: String
    }

    /// What the fault does.
    public let kind: Kind
    /// The time from the beginning of the schedule until the fault begins.
    public let start: Duration
    /// How long the fault lasts.
    public let length: Duration
    /// The affected nodes, counted from zero in the order in which they entered.
    public let nodes: [Int]
    /// A link fault has either a loss or a one-way delay.
    package var lossPercent: Int?
    package var delay: Duration?
    package var shape: FaultAim.Shape = .split
    /// Whether a one-way partition drops what its node sends, and not what it receives.
    package var dropsOutgoing: Bool = false

    /// Creates a fault; `lossPercent` and the one-way `delay` apply only to a link fault.
    public init(
        kind: Kind,
        start: Duration,
        length: Duration,
        nodes: [Int],
        lossPercent: Int? = nil,
        delay: Duration? = nil
    ) {
        self.kind = kind
        self.start = max(start, .zero)
        self.length = max(length, .zero)
        self.nodes = nodes
        self.lossPercent = lossPercent.map { min(max($0, 0), 100) }
        self.delay = delay.map { max($0, .zero) }
    }

    var end: Duration { start + length }

    /// The fault in one line, for the message of a test that fails.
    public var description: String {
        let detail: String =
            lossPercent.map { ", loss \($0)%" } ?? delay.map { ", delay \($0)" } ?? ""
        return "\(kind) of nodes \(nodes) at \(start) for \(length)\(detail)"
    }
}
