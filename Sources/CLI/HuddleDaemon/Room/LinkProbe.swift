import Huddle
import HuddleMeasurement
import MeshWire

/// Measures the link to a peer for a `probe` request.
struct LinkProbe: Sendable {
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
        guard
            let peer = await session.participants.last(where: { $0.node == wanted && $0.isPresent })
        else {
            throw ControlFailure(
                "noPeer",
                "'\(plan.peer)' is away or not in the room's shared session",
                hint: "run 'huddle peers' to list the peers",
                exit: 4
            )
        }
        try await probes.measure(plan, peer: peer, in: session, report: report)
    }
}
