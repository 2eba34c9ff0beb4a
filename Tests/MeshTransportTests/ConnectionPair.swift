import MeshFaults
import MeshTransport
import MeshWire

/// Two connections and a bad link between them, on virtual time.
struct ConnectionPair {
    /// What the link does to packets, the same in both directions.
    struct Link {
        var delay: Duration = .milliseconds(10)
        /// Added evenly from zero to this, so that packets overtake each other.
        var jitter: Duration = .zero
        /// The share of packets that come later by ``lateness``.
        var late = 0.0
        var lateness: Duration = .milliseconds(5)
        var loss = 0.0
        var duplication = 0.0
        /// Nothing passes while set.
        var isDown = false
        /// Bytes a second; `nil` for no bound.
        var rate: Double?
        /// How long the queue before the rate may get.
        var queue: Duration = .milliseconds(100)

        var conditions: LinkConditions {
            var result: LinkConditions = LinkConditions()
            (result.delay, result.jitter) = (delay + jitter / 2, jitter / 2)
            (result.reorder, result.reorderBy) = (late, lateness)
            (result.loss, result.duplicate) = (.independent(loss), duplication)
            (result.rateBitsPerSecond, result.queue) = (rate.map { Int64($0 * 8) }, .time(queue))
            result.isDown = isDown
            return result
        }
    }

    enum Side: Int, Sendable { case left, right }

    struct Flight {
        let to: Side
        let space: UInt32
        let number: UInt64
        let bytes: [UInt8]
    }

    var left: Connection
    var right: Connection
    var link: Link {
        didSet { network.faults.setAll(link.conditions) }
    }
    var now: Instant { network.schedule.now }
    var space: UInt32 = 1
    /// Called for every packet that leaves; `false` loses it.
    var filter: ((Side, [UInt8], UInt64) -> Bool)?
    /// Events that no handler took.
    var events: [[ConnectionEvent]] = [[], []]
    var endpointFrames: [[Frame]] = [[], []]
    var violation: ProtocolViolation?
    var packets = [0, 0]
    var bytes = [0, 0]
    /// How often a timer of a side was due.
    var wakeUps = [0, 0]
    var isBusy = false

    private var network: VirtualNetwork<Flight>
    private var numbers: [[UInt32: UInt64]] = [[:], [:]]
    private var spins = 0

    init(
        seed: UInt64 = 1,
        configuration: TransportConfiguration = TransportConfiguration(),
        link: Link = Link(),
        firstSequence: UInt64 = 0
    ) {
        // Packets of one size, so that tests can count them; the search for larger ones has its own.
        var configuration = configuration
        configuration.datagramBytes = Limits.datagramFloorBytes
        let now: Instant = .zero + .seconds(1)
        left = Connection(configuration: configuration, firstSequence: firstSequence, now: now)
        right = Connection(configuration: configuration, firstSequence: firstSequence, now: now)
        network = VirtualNetwork(seed: seed, start: now, isOrdered: true)
        network.latency = .zero
        network.faults.setAll(link.conditions)
        self.link = link
        left.adopt(space: space, resumed: false, now: now)
        right.adopt(space: space, resumed: false, now: now)
    }

    subscript(side: Side) -> Connection {
        get { side == .left ? left : right }
        _modify {
            if side == .left { yield &left } else { yield &right }
        }
    }

    /// The next packet of both sides gets this number, as after a long talk.
    mutating func jump(to number: UInt64) {
        for side in 0...1 { numbers[side][space] = max(numbers[side][space, default: 0], number) }
    }

    /// Both sides shake hands anew.
    mutating func rekey(resumed: Bool) {
        space += 1
        left.adopt(space: space, resumed: resumed, now: now)
        right.adopt(space: space, resumed: resumed, now: now)
    }

    /// Builds until nothing leaves, and takes the events.
    mutating func flush(_ handle: (inout ConnectionPair, Side, ConnectionEvent) -> Bool) {
        for side in [Side.left, .right] {
            while let event = self[side].nextEvent() {
                if !handle(&self, side, event) { events[side.rawValue].append(event) }
            }
            for space in max(1, space - 1)...space { build(side, space) }
        }
    }

    private mutating func build(_ side: Side, _ space: UInt32) {
        while true {
            var content: [UInt8] = []
            let number = numbers[side.rawValue][space, default: 0]
            let isBuilt = self[side].build(
                space: space,
                number: number,
                into: &content,
                now: now
            )
            guard isBuilt else { return }
            precondition(!content.isEmpty && content.count <= 1168, "a packet keeps its bounds")
            numbers[side.rawValue][space] = number + 1
            packets[side.rawValue] += 1
            bytes[side.rawValue] += content.count
            if let filter, !filter(side, content, number) { continue }
            let other: Side = side == .left ? .right : .left
            network.send(content, from: side.rawValue, to: other.rawValue) {
                Flight(to: other, space: space, number: number, bytes: $0)
            }
        }
    }

    /// Forgets what is under way.
    mutating func dropFlights() { network.schedule.removeAll() }

    /// Lets time pass until `end`, or until `isDone`.
    mutating func run(
        until end: Instant,
        while isGoing: (ConnectionPair) -> Bool = { _ in true },
        _ handle: (inout ConnectionPair, Side, ConnectionEvent) -> Bool = { _, _, _ in false }
    ) {
        flush(handle)
        while violation == nil, isGoing(self) {
            var next = end
            for side in [Side.left, .right] {
                if let deadline = self[side].deadline(now: now) { next = min(next, deadline) }
            }
            next = min(next, network.schedule.next ?? end)
            spins = next <= now ? spins + 1 : 0
            if spins > 10_000 {
                isBusy = true
                return
            }
            network.schedule.advance(to: next)
            guard now < end else { return }
            while let (_, flight) = network.schedule.pop(until: now) { deliver(flight) }
            for side in [Side.left, .right] {
                if let deadline = self[side].deadline(now: now), deadline <= now {
                    wakeUps[side.rawValue] += 1
                    self[side].advance(to: now)
                }
            }
            flush(handle)
        }
    }

    mutating func run(for duration: Duration) { run(until: now + duration) }

    /// Gives one packet to its side, as the endpoint would after opening it.
    mutating func deliver(_ flight: Flight) {
        do {
            try self[flight.to].receive(
                flight.bytes.raw,
                space: flight.space,
                number: flight.number,
                now: now
            ) { endpointFrames[flight.to.rawValue].append($0) }
        } catch {
            violation = error
        }
    }

    /// The messages one side got, as far as no handler took them.
    func received(_ side: Side) -> [ReceivedMessage] {
        events[side.rawValue].compactMap { event in
            guard case .received(let message) = event else { return nil }
            return message
        }
    }

    func outcomes(_ side: Side) -> [SendToken: SendOutcome] {
        var outcomes: [SendToken: SendOutcome] = [:]
        for case .outcome(let token, let outcome) in events[side.rawValue] {
            outcomes[token] = outcome
        }
        return outcomes
    }
}

/// Bytes that tell which message they are of and where they stand in it.
func pattern(_ message: Int, _ count: Int) -> [UInt8] {
    var bytes = [UInt8](repeating: UInt8(truncatingIfNeeded: message &* 31 &+ count), count: count)
    for index in stride(from: 0, to: count, by: 509) {
        bytes[index] = UInt8(truncatingIfNeeded: index >> 4 ^ message)
    }
    return bytes
}
