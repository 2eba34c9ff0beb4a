import MeshFaults
import MeshNet
import MeshWire

/// What a bottleneck has done during a run; times are in seconds since its start.
struct QueueLog: Codable, Sendable {
    static let binsPerSecond: Double = 10
    private static let sampleLimit: Int = 20_000

    /// When evenly spaced packets arrived, and their milliseconds in the queue.
    private(set) var times: [Double] = []
    private(set) var delays: [Double] = []
    /// Counts by bin.
    private(set) var drops: [Int: Int] = [:]
    private(set) var marks: [Int: Int] = [:]
    private var admitted: Int = 0
    private var spacing: Int = 1

    /// Notes a packet, which has no delivery if it was dropped.
    mutating func add(_ delivery: Delivery?, at time: Double) {
        let bin: Int = Int(time * Self.binsPerSecond)
        guard let delivery else { return drops[bin, default: 0] += 1 }
        if delivery.isMarked { marks[bin, default: 0] += 1 }
        defer { admitted += 1 }
        guard admitted.isMultiple(of: spacing) else { return }
        times.append(time)
        delays.append(delivery.delay.milliseconds)
        guard times.count == Self.sampleLimit else { return }
        let kept: StrideTo<Int> = stride(from: 0, to: times.count, by: 2)
        times = kept.map { times[$0] }
        delays = kept.map { delays[$0] }
        spacing *= 2
    }
}

/// The queue of a ``Bottleneck`` in the switch, without any I/O.
struct SharedQueue: Sendable {
    private(set) var log: QueueLog = QueueLog()
    private let pairs: Set<NodePair>
    private let conditions: LinkConditions
    private var emulator: NetworkEmulator
    private var origin: Instant = .distantFuture
    /// A queue's clock must not run backwards, although frames from different processors may.
    private var latest: Instant = .distantPast

    init(_ bottleneck: Bottleneck, traces: TraceLibrary) {
        pairs = Set(bottleneck.pairs)
        conditions = (try? traces.parse(bottleneck.text))?.conditions ?? LinkConditions()
        emulator = NetworkEmulator(FaultRules(seed: 0), headerBytes: EthernetFrame.overheadBytes)
        emulator.rules.add(FaultRule(conditions, peer: nil, direction: .incoming))
    }

    var deadline: Instant? { emulator.deadline }

    func carries(_ pair: NodePair) -> Bool { pairs.contains(pair) }

    mutating func start(at origin: Instant) {
        self.origin = origin
        var timed: LinkConditions = conditions
        timed.trace?.origin = origin
        guard timed.trace != nil, let rule = emulator.rules.entries.first?.id else { return }
        emulator.rules.setConditions(timed, ofRule: rule)
    }

    /// Takes a frame, and returns whether it passes without waiting.
    mutating func submit(_ bytes: [UInt8], of pair: NodePair, at arrival: Instant) -> Bool {
        latest = max(latest, arrival)
        // The ports of the route's two addresses carry the nodes through the queue.
        var route: NetworkEmulator.Route = NetworkEmulator.Route(
            .incoming,
            address: .any(.ipv4, port: UInt16(pair.from)),
            local: .any(.ipv4, port: UInt16(pair.to))
        )
        route.ecn = EthernetFrame.ecn(of: bytes)
        let deliveries: [Delivery]? = emulator.submit(bytes.raw, on: route, now: latest)
        if latest >= origin {
            log.add(deliveries?.first, at: (latest - origin).milliseconds / 1000)
        }
        return NetworkEmulator.passesAtOnce(deliveries)
    }

    /// Returns the next frame that has left the queue, and when it did.
    mutating func popDue(now: Instant) -> (bytes: [UInt8], pair: NodePair, time: Instant)? {
        guard let time = deadline, time <= now, let datagram = emulator.popDue(now: now) else {
            return nil
        }
        let route: NetworkEmulator.Route = datagram.route
        let pair: NodePair = NodePair(
            from: Int(route.address.port),
            to: Int(route.local?.port ?? 0)
        )
        return (EthernetFrame.bytes(of: datagram), pair, time)
    }
}
