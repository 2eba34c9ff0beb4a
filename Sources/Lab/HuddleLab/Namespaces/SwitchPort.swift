import Foundation
import MeshFaults
import MeshWire

/// The links from all other hosts to one host, without any I/O.
struct SwitchPort: Sendable {
    private let node: Int
    private let capturesPackets: Bool
    private var emulator: NetworkEmulator
    private var links: IncomingLinks
    /// The times of the run at which conditions will change.
    private var changes: ArraySlice<Double>
    private var origin: Instant?
    /// A queue's clock must not run backwards, although frames from different processors may.
    private var latest: Instant = .distantPast

    init(_ plan: AgentPlan) {
        node = plan.index
        capturesPackets = plan.capturesPackets
        emulator = NetworkEmulator(
            FaultRules(seed: plan.faultSeed),
            headerBytes: EthernetFrame.overheadBytes
        )
        links = IncomingLinks(plan)
        changes = links.changes[...]
        links.install(
            in: &emulator.rules,
            addresses: plan.names.indices.map { .address(Self.address(of: $0)) }
        )
    }

    /// When ``advance(to:)`` or ``popDue(now:)`` next has work to do.
    var deadline: Instant? { [emulator.deadline, nextChange].compactMap(\.self).min() }

    mutating func start(at origin: Instant) { self.origin = origin }

    /// Applies the changes of conditions that are due.
    mutating func advance(to time: Instant) {
        while let origin, let due = nextChange, due <= time, let change = changes.popFirst() {
            latest = max(latest, due)
            links.update(&emulator.rules, at: change, origin: origin)
            emulator.update(now: latest)
        }
    }

    /// Takes a frame; returns whether the caller must deliver it at once, and its record for a capture.
    mutating func submit(
        _ bytes: [UInt8],
        _ frame: EthernetFrame,
        from sender: Int,
        at arrival: Instant
    ) -> (passes: Bool, capture: FrameRecord?) {
        advance(to: arrival)
        latest = max(latest, arrival)
        let effects: UInt64 = links.effects(from: sender, in: emulator.rules)
        var route: NetworkEmulator.Route = NetworkEmulator.Route(
            .incoming,
            address: Self.address(of: sender)
        )
        route.ecn = EthernetFrame.ecn(of: bytes)
        let deliveries: [Delivery]? = emulator.submit(bytes.raw, on: route, now: latest)
        if frame.origin == .program, arrival >= origin ?? .distantFuture {
            let isAffected: Bool = links.effects(from: sender, in: emulator.rules) > effects
            links.countProgramPacket(from: sender, isAffected: isAffected)
        }
        let passes: Bool = NetworkEmulator.passesAtOnce(deliveries)
        // The receiving node captures the rest of Huddle's packets, and decrypts them.
        let isLostToNode: Bool = deliveries?.allSatisfy { !$0.flippedBits.isEmpty } == true
        guard capturesPackets, frame.origin != .huddle || isLostToNode else { return (passes, nil) }
        let capture: FrameRecord = FrameRecord(
            nanoseconds: arrival.nanoseconds,
            sender: sender,
            verdict: deliveries?.verdict(drop: emulator.rules.lastDrop) ?? "delivered",
            isFromHuddle: frame.origin == .huddle,
            bytes: Data(bytes[EthernetFrame.headerBytes...])
        )
        return (passes, capture)
    }

    mutating func popDue(now: Instant) -> [UInt8]? {
        emulator.popDue(now: now).map(EthernetFrame.bytes)
    }

    /// Replaces the conditions of the link from a sender; the reports of the run no longer count that link.
    mutating func impair(from sender: Int, with conditions: LinkConditions) {
        emulator.rules.add(
            FaultRule(conditions, peer: .address(Self.address(of: sender)), direction: .incoming)
        )
    }

    /// Drops the packets of exactly these senders, and returns what the earlier partitions have done.
    mutating func block(_ blockages: [Blockage]) -> [Record] {
        defer { links.block(blockages, in: &emulator.rules) }
        return takeEffectiveFaults()
    }

    /// Returns what the links have done in the run; partitions stay, because the hosts are still running.
    mutating func finish() -> [Record] {
        takeEffectiveFaults()
            + [record(links.report(of: emulator.rules)), record(links.programReport)]
    }

    private mutating func takeEffectiveFaults() -> [Record] {
        links.takeEffectiveFaults(in: emulator.rules).map { record(.blocked(fault: $0)) }
    }

    private var nextChange: Instant? {
        changes.first.flatMap { change in origin.map { $0 + .seconds(change) } }
    }

    private func record(_ event: Record.Event) -> Record {
        Record(node: node, time: 0, event: event)
    }

    private static func address(of node: Int) -> SocketAddress {
        HostAddress(node: node).socket(port: 0)
    }
}
