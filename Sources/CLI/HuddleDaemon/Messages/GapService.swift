import Huddle
import MeshCrypto
import MeshNet
import MeshWire

/// Tells other members which of their subscriptions have missed messages of this node, and hears the same.
///
/// Only the publisher's node knows of such a loss, so it keeps a notice until the member is back.
actor GapService: LoopActor {
    typealias Topic = GapNotice.Topic

    static let channel: String = "huddle.gap"
    /// More notices than this for one member become one about every channel.
    private static let noticeLimit: Int = 256

    nonisolated let loop: EventLoop
    private let node: Node
    private var owed: [NodeID: [GapNotice]] = [:]
    private var history: BroadcastHistory
    /// The members that have a notice on its way.
    private var notifying: Set<NodeID> = []
    /// The members that the room does not list, and that may run out of reach all the same.
    private var unlisted: [NodeID] = []
    private var listeners: [(number: Int, notify: @Sendable (GapNotice) -> Void)] = []
    private var lastNumber: Int = 0

    init(node: Node) {
        (self.node, loop) = (node, node.loop)
        history = BroadcastHistory { session in
            node.assumeIsolated { session.others(on: $0) }
        }
    }

    // MARK: Publishers

    /// Notes that a message goes to all known participants, which leaves the unlisted members out.
    func noteBroadcast(in session: Session, on channel: String) {
        for member in unlisted { owe(GapNotice(topic: Topic(session.id, channel)), to: member) }
        history.note(in: session, on: channel, at: loop.now)
    }

    func noteLoss(at member: NodeID, in session: SessionID, on channel: String) {
        owe(GapNotice(topic: Topic(session, channel)), to: member)
        notify(member)
    }

    /// Sends the notices of the members that are back.
    ///
    /// A former member may have rejoined on another side of a partition, so its notices stay while they are few.
    func update() {
        let (listed, admitted): (Set<NodeID>, [NodeID]) = node.assumeIsolated {
            $0.read { (Set($0.stay.members.all.map(\.node)), $0.stay.members.admittedKeys) }
        }
        unlisted = admitted.filter { !listed.contains($0) && $0 != node.id }
        for (member, notice) in history.takeNotices() { owe(notice, to: member) }
        let former: [NodeID] = owed.keys.filter { !listed.contains($0) && !unlisted.contains($0) }
        if former.count > Limits.members { for member in former { owed[member] = nil } }
        for member in owed.keys.sorted() { notify(member) }
    }

    private func owe(_ notice: GapNotice, to member: NodeID) {
        let notices: [GapNotice] = owed[member] ?? []
        let all: GapNotice = GapNotice(topic: .all)
        guard notices != [all], !notices.contains(notice) else { return }
        owed[member] =
            notices.count < Self.noticeLimit && notice != all ? notices + [notice] : [all]
    }

    private func notify(_ member: NodeID) {
        guard !notifying.contains(member), let notices = owed[member] else { return }
        let isSent: Bool = node.assumeIsolated { [now = loop.now] node in
            guard let shared = node.room?.shared, shared.isPresent(member, on: node) else {
                return false
            }
            let payloads: [[UInt8]] = notices.map { $0.encoded(at: now) }
            Publication(payloads, on: Self.channel).send(to: member, in: shared, on: node) {
                outcome in self.assumeIsolated { $0.didNotify(member, of: notices, outcome) }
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
        of notices: [GapNotice],
        _ outcome: Publication.Receipt.Outcome
    ) {
        notifying.remove(member)
        guard outcome == .failed else { return notify(member) }
        for notice in notices { owe(notice, to: member) }
    }

    // MARK: Subscribers

    /// Calls `notify` for each notice that arrives; returns a number for ``removeListener(_:)``.
    func addListener(_ notify: @escaping @Sendable (GapNotice) -> Void) -> Int {
        lastNumber += 1
        listeners.append((lastNumber, notify))
        return lastNumber
    }

    func removeListener(_ number: Int) { listeners.removeAll { $0.number == number } }

    func receive(_ payload: [UInt8]) {
        guard let notice = GapNotice(decoding: payload, at: loop.now) else { return }
        for listener in listeners { listener.notify(notice) }
    }
}
