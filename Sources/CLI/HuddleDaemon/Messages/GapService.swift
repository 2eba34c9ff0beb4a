import Huddle
import MeshCrypto
import MeshNet
import MeshWire

/// Tells other members which of their subscriptions have missed messages of this node, and hears the same.
///
/// Only the publisher's node knows of such a loss, so it keeps a notice until the member is back.
actor GapService: LoopActor {
    /// A session's ID followed by a channel's name; an empty one stands for every channel.
    struct Topic: Hashable, Sendable {
        static let all: Topic = Topic(bytes: [])

        let bytes: [UInt8]
    }

    static let channel: String = "huddle.gap"
    /// More topics than this for one member become ``Topic/all``.
    private static let topicLimit: Int = 256

    nonisolated let loop: EventLoop
    private let node: Node
    private var owed: [NodeID: [Topic]] = [:]
    /// The members that have a notice on its way.
    private var notifying: Set<NodeID> = []
    /// The members that the room does not list, and that may run out of reach all the same.
    private var unlisted: [NodeID] = []
    private var listeners: [(number: Int, topic: Topic, notify: @Sendable () -> Void)] = []
    private var lastNumber: Int = 0

    init(node: Node) { (self.node, loop) = (node, node.loop) }

    // MARK: Publishers

    /// Notes that a message goes to all participants, which leaves the unlisted members out.
    func noteBroadcast(in session: SessionID, on channel: String) {
        for member in unlisted { owe(Topic(session, channel), to: member) }
    }

    func noteLoss(at member: NodeID, in session: SessionID, on channel: String) {
        owe(Topic(session, channel), to: member)
        notify(member)
    }

    /// Sends the notices of the members that are back, and forgets those of former members.
    func update() {
        let (listed, admitted): (Set<NodeID>, [NodeID]) = node.assumeIsolated {
            (Set($0.members.map(\.node)), $0.admittedKeys)
        }
        unlisted = admitted.filter { !listed.contains($0) && $0 != node.id }
        owed = owed.filter { listed.contains($0.key) || unlisted.contains($0.key) }
        for member in owed.keys.sorted() { notify(member) }
    }

    private func owe(_ topic: Topic, to member: NodeID) {
        let topics: [Topic] = owed[member] ?? []
        guard topics != [.all], !topics.contains(topic) else { return }
        owed[member] = topics.count < Self.topicLimit && topic != .all ? topics + [topic] : [.all]
    }

    private func notify(_ member: NodeID) {
        guard !notifying.contains(member), let topics = owed[member] else { return }
        let notice: Publication = Publication(topics.map(\.bytes), on: Self.channel)
        let isSent: Bool = node.assumeIsolated { node in
            guard let shared = node.room?.shared, node.isPresent(member, in: shared) else {
                return false
            }
            notice.send(to: member, in: shared, on: node) { outcome in
                self.assumeIsolated { $0.didNotify(member, of: topics, outcome) }
            }
            return true
        }
        guard isSent else { return }
        owed[member] = nil
        notifying.insert(member)
    }

    /// After a failure, the next ``update()`` tries again.
    private func didNotify(
        _ member: NodeID,
        of topics: [Topic],
        _ outcome: Publication.Receipt.Outcome
    ) {
        notifying.remove(member)
        guard outcome == .failed else { return notify(member) }
        for topic in topics { owe(topic, to: member) }
    }

    // MARK: Subscribers

    /// Calls `notify` for each notice about a topic; returns a number for ``removeListener(_:)``.
    func addListener(to topic: Topic, _ notify: @escaping @Sendable () -> Void) -> Int {
        lastNumber += 1
        listeners.append((lastNumber, topic, notify))
        return lastNumber
    }

    func removeListener(_ number: Int) { listeners.removeAll { $0.number == number } }

    func receive(_ notice: [UInt8]) {
        for listener in listeners where notice.isEmpty || listener.topic.bytes == notice {
            listener.notify()
        }
    }
}

extension GapService.Topic {
    init(_ session: SessionID, _ channel: String) { self.init(bytes: session.bytes + channel.utf8) }
}
