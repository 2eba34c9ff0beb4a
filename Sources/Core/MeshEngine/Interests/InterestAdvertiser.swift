import MeshMessaging
import MeshWire

/// Tells the peers that have asked what this node reads, and reports when they all know of a new reader.
///
/// A peer that has never asked sends everything, so nobody waits for it. Each peer has at most one update
/// in flight, which keeps the updates in order and merges the changes that come meanwhile.
struct InterestAdvertiser: Sendable {
    private struct Publisher {
        let node: NodeID
        var query: UInt64
        /// The interests whose presence it has to be told, each with the version of its last change.
        var unsent: [Interest: UInt64] = [:]
        /// Those that were taken from ``unsent`` for the next updates, the first one last.
        var queued: [Interest] = []
        var needsReset: Bool = false
        var needsUpdate: Bool = false
        /// `version` is set if the update completes the set.
        var inFlight: (update: InterestMessage.Update, version: UInt64?, resendAt: Instant)?
        /// It filters by this version of the set, or by a later one.
        var version: UInt64
    }

    private struct Waiter {
        let request: RequestID
        let version: UInt64
        let deadline: Instant
    }

    /// The longest wait for a peer that is in reach.
    static let timeout: Duration = .seconds(10)
    private static let reviewInterval: Duration = .milliseconds(100)

    private var readers: [RequestID: Interest] = [:]
    /// The readers of each interest, and the version that added it.
    private var interests: [Interest: (count: Int, version: UInt64)] = [:]
    /// Counts the changes of the set.
    private var version: UInt64 = 0
    private var serial: UInt64 = 0
    private var publishers: [Publisher] = []
    private var waiters: [Waiter] = []

    // order: callers sort
    var all: [Interest] { Array(interests.keys) }

    func deadline(now: Instant) -> Instant? {
        let resend: Instant? = publishers.lazy.compactMap(\.inFlight?.resendAt).min()
        return earliest(resend, waiters.isEmpty ? nil : now + Self.reviewInterval)
    }

    mutating func add(_ wanted: Interest, for request: RequestID, now: Instant) {
        // Beyond the limit, the node takes all of the session's messages and drops what it does not read.
        let fits: Bool = interests.count < InterestSet.limit || interests[wanted] != nil
        let interest: Interest =
            fits ? wanted : Interest(session: wanted.session, name: [], isPrefix: true)
        if interests[interest] == nil {
            noteChange(of: interest)
            interests[interest] = (0, version)
        }
        interests[interest]?.count += 1
        readers[request] = interest
        let needed: UInt64 = interests[interest]?.version ?? version
        waiters.append(Waiter(request: request, version: needed, deadline: now + Self.timeout))
    }

    mutating func remove(_ request: RequestID) {
        guard let interest = readers.removeValue(forKey: request) else { return }
        interests[interest]?.count -= 1
        guard interests[interest]?.count == 0 else { return }
        interests[interest] = nil
        noteChange(of: interest)
    }

    mutating func receiveQuery(_ query: UInt64, lacksSet: Bool, from node: NodeID) {
        let known: Int? = publishers.firstIndex { $0.node == node }
        let index: Int = known ?? publishers.count
        // A new publisher sends everything until it has the whole set.
        if known == nil { publishers.append(Publisher(node: node, query: query, version: version)) }
        publishers[index].query = max(publishers[index].query, query)
        publishers[index].needsUpdate = true
        if known == nil || lacksSet { reset(index) }
    }

    mutating func receiveAcknowledgment(_ serial: UInt64, from node: NodeID) {
        guard let index = publishers.firstIndex(where: { $0.node == node }),
            let sent = publishers[index].inFlight, sent.update.serial == serial
        else { return }
        publishers[index].inFlight = nil
        publishers[index].version = sent.version ?? publishers[index].version
    }

    mutating func forget(_ node: NodeID) { publishers.removeAll { $0.node == node } }

    /// Returns the updates that are due.
    mutating func takeMessages(now: Instant) -> [(NodeID, InterestMessage)] {
        var messages: [(NodeID, InterestMessage)] = []
        for index in publishers.indices {
            if publishers[index].inFlight == nil, publishers[index].needsUpdate {
                beginUpdate(index, now: now)
            }
            guard let sent = publishers[index].inFlight, sent.resendAt <= now else { continue }
            publishers[index].inFlight?.resendAt = now + InterestMessage.retryInterval
            messages.append((publishers[index].node, .update(sent.update)))
        }
        return messages
    }

    /// Returns the requests that wait no longer, and whether every publisher in reach knows their interests.
    mutating func takeSettled(
        isInReach: (NodeID) -> Bool,
        now: Instant
    ) -> [(request: RequestID, isKnown: Bool)] {
        guard !waiters.isEmpty else { return [] }
        let known: UInt64 = publishers.filter { isInReach($0.node) }.map(\.version).min() ?? version
        func isSettled(_ waiter: Waiter) -> Bool {
            waiter.version <= known || waiter.deadline <= now
        }
        defer { waiters.removeAll(where: isSettled) }
        return waiters.filter(isSettled).map { ($0.request, $0.version <= known) }
    }

    private mutating func noteChange(of interest: Interest) {
        version += 1
        for index in publishers.indices {
            // Readers that come and go must not pile up for a peer that does not answer.
            if publishers[index].unsent.count > 2 * InterestSet.limit { reset(index) }
            publishers[index].unsent[interest] = version
            publishers[index].needsUpdate = true
        }
    }

    private mutating func reset(_ index: Int) {
        publishers[index].unsent = interests.mapValues(\.version)
        publishers[index].queued = []
        publishers[index].needsReset = true
    }

    private mutating func beginUpdate(_ index: Int, now: Instant) {
        if publishers[index].queued.isEmpty {
            let unsent: [Interest: UInt64] = exchange(&publishers[index].unsent, with: [:])
            publishers[index].queued = unsent.sorted { $0.value > $1.value }.map(\.key)
        }
        let chosen: [Interest] = publishers[index].queued.suffix(InterestMessage.changeLimit)
        publishers[index].queued.removeLast(chosen.count)
        let isComplete: Bool = publishers[index].queued.isEmpty && publishers[index].unsent.isEmpty
        serial += 1
        let update: InterestMessage.Update = InterestMessage.Update(
            serial: serial,
            isReset: exchange(&publishers[index].needsReset, with: false),
            confirmed: isComplete ? publishers[index].query : 0,
            changes: chosen.map { .init(interest: $0, isPresent: interests[$0] != nil) }
        )
        publishers[index].needsUpdate = !isComplete
        publishers[index].inFlight = (update, isComplete ? version : nil, now)
    }
}
