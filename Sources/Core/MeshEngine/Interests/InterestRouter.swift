import MeshMessaging
import MeshTransport
import MeshWire

/// Exchanges interests with the connected nodes, so that a publication goes only where it has a reader.
///
/// Nothing is sent unless this node or a peer publishes, and nothing is sent periodically.
struct InterestRouter: Sendable {
    /// How long a refresh waits for a peer, besides its round trips.
    private static let refreshTimeout: Duration = .milliseconds(200)

    /// The shortest time that a subscriber waits for a publisher that is silent.
    static let leastMargin: Duration = .seconds(1)

    private(set) var own: InterestAdvertiser = InterestAdvertiser()
    private(set) var peers: PeerInterests = PeerInterests()
    private var backlogs: BacklogTracker = BacklogTracker()
    /// The other members of the view.
    private var members: [ProcessID] = []
    private var viewChangedAt: Instant = .distantPast
    /// The longest round trip that was known at that change, or at any command since.
    private var longestRoundTrip: Duration = .zero
    private var refreshes: [(request: RequestID, deadline: Instant)] = []

    /// By this time after a peer's silence or a change of view, the other side has changed its view too.
    ///
    /// A side with several members needs some round trips to agree.
    private var detectionMargin: Duration { Self.leastMargin + longestRoundTrip * 3 }

    mutating func didInstallView(others: [ProcessID], roundTrip: Duration, now: Instant) {
        members = others
        viewChangedAt = now
        longestRoundTrip = roundTrip
        peers.invalidate()
    }

    /// Notes that this process has not run, or heard nobody, for so long that the others may have dropped it.
    mutating func didStall() { peers.invalidate() }

    mutating func didConnect(_ node: NodeID, isResumed: Bool) {
        peers.forget(node)
        // An update from before must not pass for the answer to the next query.
        peers.invalidate()
        guard !isResumed else { return }
        own.forget(node)
        backlogs.forget(node)
    }

    mutating func didDisconnect(_ node: NodeID) {
        peers.forget(node)
        own.forget(node)
        backlogs.forget(node)
    }

    /// Returns whether a refresh would ask anybody.
    func isRefreshDue(links: [Link], now: Instant) -> Bool {
        !dueForQuery(links: links, now: now).isEmpty
    }

    mutating func handle(
        _ command: InterestCommand,
        links: [Link],
        roundTrip: Duration,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        // A link that becomes slow changes the view before its round trip has been measured.
        longestRoundTrip = max(longestRoundTrip, roundTrip)
        switch command {
        case .add(let request, let interest): own.add(interest, for: request, now: now)
        case .remove(let request): own.remove(request)
        case .refresh(let request):
            for process in dueForQuery(links: links, now: now) {
                let query: InterestMessage = peers.makeQuery(for: process, now: now)
                Self.send(query, to: process.nodeID, endpoint: &endpoint, now: now)
            }
            refreshes.append((request, now + Self.refreshTimeout + roundTrip * 2))
        case .flush(let request, let interest):
            backlogs.begin(request, for: interest, at: links.map(\.process.nodeID))
        }
    }

    mutating func receive(
        _ bytes: [UInt8],
        from node: NodeID,
        messaging: Messaging,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        switch try? InterestMessage(decoding: bytes) {
        case .query(let number, let lacksSet):
            own.receiveQuery(number, lacksSet: lacksSet, from: node)
        case .acknowledgment(let serial): own.receiveAcknowledgment(serial, from: node)
        case .update(let update):
            peers.receive(update, from: node)
            Self.send(
                .acknowledgment(serial: update.serial),
                to: node,
                endpoint: &endpoint,
                now: now
            )
        case .poll(let request, let interest, let known):
            let serial: UInt64 = known == 0 ? messaging.serial : known
            let backlog: InterestMessage.Backlog = InterestMessage.Backlog(
                request: request,
                serial: serial,
                isFlushed: messaging.isFlushed(through: serial, to: node, in: interest.session) {
                    interest.matches($0.name.utf8)
                }
            )
            Self.send(.backlog(backlog), to: node, endpoint: &endpoint, now: now)
        case .backlog(let backlog): backlogs.receive(backlog, from: node, now: now)
        case nil: break
        }
    }

    /// Sends the updates that are due, and answers the commands that are done.
    mutating func advance(endpoint: inout Endpoint, now: Instant, into events: EngineEvents) {
        for (node, message) in own.takeMessages(now: now) + backlogs.takeMessages(now: now) {
            Self.send(message, to: node, endpoint: &endpoint, now: now)
        }
        let since: Instant = now - detectionMargin
        let isViewNew: Bool = viewChangedAt > since
        let view: [ProcessID] = members
        func isInReach(_ node: NodeID) -> Bool {
            isViewNew || view.contains { $0.nodeID == node }
                || endpoint.lastHeard(of: node) ?? .distantPast > since
        }
        for (request, isKnown) in own.takeSettled(isInReach: isInReach, now: now) {
            events.append(.interestsSettled(request, isComplete: isKnown))
        }
        for request in backlogs.takeFinished(isInReach: isInReach) {
            events.append(.interestsSettled(request, isComplete: true))
        }
        guard !refreshes.isEmpty else { return }
        let isComplete: Bool = members.allSatisfy { peers.current(of: $0) != nil }
        for refresh in refreshes where isComplete || refresh.deadline <= now {
            events.append(.interestsSettled(refresh.request, isComplete: isComplete))
        }
        refreshes.removeAll { isComplete || $0.deadline <= now }
    }

    func deadline(now: Instant) -> Instant? {
        earliest(
            earliest(own.deadline(now: now), backlogs.deadline(now: now)),
            refreshes.lazy.map(\.deadline).min()
        )
    }

    private func dueForQuery(links: [Link], now: Instant) -> [ProcessID] {
        members.filter { peers.isQueryDue(for: $0, now: now) && links[$0.nodeID]?.process == $0 }
    }

    private static func send(
        _ message: InterestMessage,
        to node: NodeID,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        let options: SendOptions = SendOptions(
            isOrdered: false,
            expires: now + InterestMessage.retryInterval * 2
        )
        // If the channel is full, the retry gets through.
        _ = try? endpoint.send(
            message.encoded,
            on: ConsensusLane.channel,
            to: node,
            options: options,
            now: now
        )
    }
}
