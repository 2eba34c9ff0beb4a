import Huddle
import HuddleClient
import HuddleMeasurement
import MeshWire

/// Measures the link to a peer for a `probe` request.
struct LinkProbe: Sendable {
    private static let returnTimeout: Duration = .seconds(3)

    let node: Node
    let names: NameService
    let probes: ProbeService

    /// Reports each sample on the node's thread, and fails if the node leaves its room first.
    func run(_ plan: ProbePlan, report: @escaping @Sendable (ProbeSample) -> Void) async throws {
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await measure(plan, report: report) }
            group.addTask {
                for await update in updates where update == .left { break }
                throw await node.departureFailure
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    private func measure(
        _ plan: ProbePlan,
        report: @escaping @Sendable (ProbeSample) -> Void
    ) async throws {
        try plan.validate()
        let session: Session = try await node.requireRoom().shared
        let wanted: NodeID = try await names.peer(plan.peer)
        guard let peer = try await participant(wanted, in: session) else {
            throw ControlFailure(
                "noPeer",
                "'\(plan.peer)' is away or not in the room's shared session",
                hint: "run 'huddle peers' to list the peers",
                exit: 4
            )
        }
        try await probes.measure(plan, peer: peer, in: session, report: report)
    }

    /// Waits a little for a peer that is away, because the fault that is to be measured may have just split the room.
    private func participant(_ peer: NodeID, in session: Session) async throws -> Participant? {
        let deadline: Instant = node.instant + Self.returnTimeout
        while node.instant < deadline {
            let found: Participant? = await session.participants.last { $0.node == peer }
            if found?.isPresent != false { return found }
            try await node.pause(for: .milliseconds(50))
        }
        return nil
    }
}
