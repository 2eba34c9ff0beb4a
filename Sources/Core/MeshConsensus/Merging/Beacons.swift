import MeshWire

/// Schedules the beacons to one process outside the view.
struct BeaconTimer: Sendable {
    private(set) var next: Instant
    private var connectedAt: Instant
    private var answeredAt: Instant

    init(now: Instant) { (next, connectedAt, answeredAt) = (now, now, now - Timeout.longAgo) }

    mutating func didConnect(now: Instant) { (next, connectedAt) = (now, now) }

    mutating func didLeaveView(now: Instant) { next = now + Timeout.quickBeacon }

    mutating func hurry(now: Instant) { next = min(next, now) }

    /// Schedules the next beacon: soon on a new connection, and late after a long silence.
    mutating func didSend(
        every usual: Duration,
        heard: Instant,
        _ random: inout SeededGenerator,
        now: Instant
    ) {
        let interval: Duration =
            now - connectedAt < Timeout.newLink
            ? Timeout.quickBeacon : usual * (now - heard < Timeout.staleLink ? 1 : 10)
        next = now + random.duration(in: (interval * 4 / 5)...(interval * 6 / 5))
    }

    /// Returns whether the rate limit allows an answer to an unexpected message.
    mutating func takeAnswer(now: Instant) -> Bool {
        guard now - answeredAt > Timeout.foreignAnswer else { return false }
        answeredAt = now
        return true
    }
}

/// Announces the view to processes outside it, so that separated parts of a room find each other.
enum Beacons {
    /// Returns when a leader's next beacon is due.
    static func deadline(_ context: Context) -> Instant {
        context.peers.all.reduce(.distantFuture) { next, link in
            link.beacon.next < next && isOutside(link, context) ? link.beacon.next : next
        }
    }

    static func tick(_ context: inout Context) {
        guard context.isLeading, context.log.isViewCommitted, deadline(context) <= context.now
        else { return }
        let (usual, now): (Duration, Instant) = (context.configuration.beacon, context.now)
        for link in context.peers.all
        where now >= link.beacon.next && isOutside(link, context) {
            var timer: BeaconTimer = link.beacon
            timer.didSend(every: usual, heard: link.lastHeard, &context.random, now: now)
            context.peers.update(link.process.tag) { $0.beacon = timer }
            send(to: link.process, &context)
        }
    }

    /// Answers a message of another view, whose sender may belong to a separated part.
    static func answer(_ process: ProcessID, _ context: inout Context) {
        guard context.log.isMember, context.view?.member(tag: process.tag) == nil,
            takeAnswer(to: process, &context)
        else { return }
        send(to: process, &context)
    }

    /// Tells a removed process that leads, campaigns or asks to join that it is out.
    ///
    /// It was cut off when it was removed, and nobody else will talk to it again.
    static func dismiss(_ inbound: Inbound, _ context: inout Context) {
        let (process, header): (ProcessID, MessageHeader) = (inbound.sender, inbound.header)
        let isJoin: Bool = if case .join = inbound.message { true } else { false }
        guard context.isLeading, context.isUsable, context.log.replica.isBuried(process.tag),
            header.sender == process.tag, header.receiver == context.me.tag,
            header.roomTag == context.log.roomTag, isJoin || header.epoch.proposer == process.tag,
            takeAnswer(to: process, &context)
        else { return }
        context.send(.kicked, to: process)
    }

    private static func isOutside(_ link: Link, _ context: Context) -> Bool {
        link.isReachable && context.view?.rank(of: link.process.tag) == nil
    }

    private static func takeAnswer(to process: ProcessID, _ context: inout Context) -> Bool {
        context.updateLink(process.tag) { $0.beacon.takeAnswer(now: $1) } == true
    }

    private static func send(to process: ProcessID, _ context: inout Context) {
        guard let view = context.view else { return }
        context.send(.beacon(.init(epoch: view.epoch)), to: process)
    }
}
