import Huddle

/// Records what calls returned and what readers saw, and compares the two.
@MainActor
final class APIModel {
    enum Rule: CaseIterable {
        /// Every call and every sequence ends.
        case termination
        /// A handle acts only on its own membership, and is inert afterwards.
        case membership
        /// A handle can be used as soon as it exists.
        case usableHandle
        /// A send that succeeded was delivered as far as it promised.
        case confirmedSend
        /// A call that was cancelled without a warning had no effect.
        case cancelledCall
        /// A timeout is reported only after time has passed.
        case timeout
        /// A cancelled join does not hold up the next one.
        case cancelledJoin
        /// A message does not overtake a write that preceded it.
        case causality
        /// Cleanup is complete for every caller, cancelled or not.
        case cleanup
        /// A node without references stops.
        case release
        /// Calls without a result take effect in their order.
        case callOrder
    }

    /// One membership of one node, with the handles that it produced.
    @MainActor
    final class Stay {
        let room: Room
        let session: Session
        let participant: ParticipantID
        var isOver = false
        /// Whether the node has crashed, so that its inbox may be lost.
        var hasCrashed = false
        var read: Set<Int> = []

        init(room: Room, session: Session, participant: ParticipantID) {
            (self.room, self.session, self.participant) = (room, session, participant)
        }
    }

    private struct WeakNode {
        weak var node: Node?
    }

    private(set) var violations: [(Rule, String)] = []
    private(set) var observations: [Rule: Int] = [:]
    private(set) var pending: [Int: String] = [:]
    private var lastNumber = 0
    private var nodes: [WeakNode] = []
    /// The room in which each message was sent or each key was written.
    private var origins: [Int: String] = [:]
    private var seen: Set<Int> = []
    private var withdrawn: Set<Int> = []
    private var confirmed: [(number: Int, recipient: Stay, rule: Rule)] = []

    func check(_ rule: Rule, _ holds: Bool, _ detail: @autoclosure () -> String) {
        observations[rule, default: 0] += 1
        if !holds, !violations.contains(where: { $0.0 == rule }) {
            violations.append((rule, detail()))
        }
    }

    func track(_ node: Node) { nodes.append(WeakNode(node: node)) }

    /// Returns a new number for a message or key of the stay's room.
    func number(in stay: Stay) -> Int {
        lastNumber += 1
        origins[lastNumber] = stay.room.name
        return lastNumber
    }

    func begin(_ name: String) -> Int {
        lastNumber += 1
        pending[lastNumber] = name
        return lastNumber
    }

    func end(_ call: Int) { pending[call] = nil }
    func withdraw(_ number: Int) { withdrawn.insert(number) }

    func promise(_ number: Int, to recipient: Stay, by rule: Rule) {
        confirmed.append((number, recipient, rule))
    }

    func observe(_ number: Int, at stay: Stay) {
        seen.insert(number)
        stay.read.insert(number)
        let origin = origins[number] ?? "?"
        check(.membership, origin == stay.room.name, "\(origin) leaked into \(stay.room.name)")
    }

    /// Checks the promises that only the end of a run can show, and drops all handles.
    func finish() {
        check(.termination, pending.isEmpty, "still running: \(pending.values.sorted())")
        for number in withdrawn.sorted() {
            check(.cancelledCall, !seen.contains(number), "\(number) was cancelled, and seen")
        }
        for (number, recipient, rule) in confirmed where !recipient.hasCrashed {
            check(rule, recipient.read.contains(number), "\(number) succeeded, and was not read")
        }
        confirmed = []
    }

    /// Waits for the teardown of a simulation, which has no event to wait for.
    func checkThatNodesAreFreed() async {
        for _ in 0..<10_000 where nodes.contains(where: { $0.node != nil }) && pending.isEmpty {
            try? await Task.sleep(for: .milliseconds(1))
        }
        let alive = nodes.count { $0.node != nil }
        check(.release, alive == 0 || !pending.isEmpty, "\(alive) nodes outlive the simulation")
    }
}
