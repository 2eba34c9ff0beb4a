import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// The calls of all clients that wait for a reply; each gets exactly one response.
actor PendingCalls: LoopActor {
    private struct Call {
        let client: Client
        let tag: RequestTag
        let deadline: Instant
    }

    private static let limit: Int = 4096

    nonisolated let loop: EventLoop
    private let node: Node
    private var calls: [UInt64: Call] = [:]
    private var counts: [ObjectIdentifier: Int] = [:]
    /// A random start keeps a reply from before a restart from matching; any JSON parser reads 52 bits exactly.
    private lazy var lastNumber: UInt64 =
        node.assumeIsolated { $0.read { $0.stay.sessions.randomNumber() } } >> 12

    init(node: Node) {
        self.node = node
        loop = node.loop
    }

    /// Returns the number of a new call, or `nil` after refusing it.
    func begin(_ tag: RequestTag, of client: Client, timeout: Duration) -> UInt64? {
        if let failure = refusal(for: client) {
            client.link.send(.failure(tag, failure))
            return nil
        }
        lastNumber += 1
        calls[lastNumber] = Call(client: client, tag: tag, deadline: loop.now + timeout)
        counts[ObjectIdentifier(client), default: 0] += 1
        return lastNumber
    }

    /// Passes a call's first reply on, and drops any other.
    func receive(_ reply: Message) {
        if let call = remove(reply.call) { call.client.link.send(.reply(call.tag, reply)) }
    }

    /// Fails a call unless a subscriber has it.
    func review(_ number: UInt64, receipts: [Publication.Receipt]) {
        guard !receipts.contains(where: { $0.outcome == .received }) else { return }
        var failure: ControlFailure = ControlFailure(
            "notDelivered",
            "no subscriber has confirmed the call",
            hint:
                "check that a member runs and subscribes to the channel; a subscriber on this node needs 'local'",
            details: JSON(encoding: PublishReceipt(receipts))
        )
        if receipts.contains(where: { $0.outcome != .noSubscriber }) {
            failure.mayTakeEffect = true
        }
        fail(number, failure)
    }

    func fail(_ number: UInt64, _ failure: ControlFailure) {
        if let call = remove(number) { call.client.link.send(.failure(call.tag, failure)) }
    }

    func expire() {
        var failure: ControlFailure = ControlFailure(
            "timedOut",
            "no subscriber replied in time",
            exit: 4
        )
        failure.mayTakeEffect = true
        let now: Instant = loop.now
        for number in calls.filter({ $0.value.deadline <= now }).keys.sorted() {
            fail(number, failure)
        }
    }

    func close(for client: Client) {
        guard counts.removeValue(forKey: ObjectIdentifier(client)) ?? 0 > 0 else { return }
        calls = calls.filter { $0.value.client !== client }
    }

    private func refusal(for client: Client) -> ControlFailure? {
        guard counts[ObjectIdentifier(client), default: 0] >= Self.limit else { return nil }
        return ControlFailure(
            "busy",
            "a connection has at most \(Self.limit) calls that wait for a reply"
        )
    }

    private func remove(_ number: UInt64) -> Call? {
        guard let call = calls.removeValue(forKey: number) else { return nil }
        counts[ObjectIdentifier(call.client)]? -= 1
        return call
    }
}
