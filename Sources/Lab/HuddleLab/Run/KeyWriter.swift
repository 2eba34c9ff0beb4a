import Huddle
import HuddleMeasurement

/// Performs the writes of one `state` workload on one incarnation of a node, so that none hides a loss.
///
/// Each incarnation has keys of its own. It reports what it finds in those of its predecessors before
/// it deletes them, and looks at each of its own before it overwrites it.
final class KeyWriter {
    private let session: Session
    private let prefix: String
    private let incarnation: Int
    private let keyCount: Int
    /// The highest acknowledged number in each key.
    private var acknowledged: [String: Int] = [:]

    private var values: Values { session.values }

    init(_ session: Session, workload: Int, of plan: AgentPlan) {
        (self.session, prefix) = (session, "lab.\(workload).\(plan.index)")
        (incarnation, keyCount) = (plan.incarnation, plan.workloads[workload].keyCount)
    }

    func key(for number: Int) -> String { stem(for: number) + "\(incarnation)" }

    /// Whether this node's replica lacks the key's last acknowledged write, and has no later one.
    func isReverted(_ key: String) async -> Bool {
        guard let last = acknowledged[key] else { return false }
        // A node outside the session has no replica.
        guard let value = await values[key] else { return await session.localParticipant != nil }
        return NumberedPayload.number(in: value.bytes) ?? -1 < last
    }

    /// Writes a numbered payload, and reports the outcome.
    func write(_ payload: [UInt8], number: Int, workload: Int, emit: (Record.Event) -> Void) async {
        let key: String = key(for: number)
        let isAcknowledged: Bool = (try? await values.set(key, to: payload)) != nil
        emit(.wrote(workload: workload, number: number, key: key, isAcknowledged: isAcknowledged))
        guard isAcknowledged else { return }
        let earlier: Int? = acknowledged[key]
        acknowledged[key] = max(number, earlier ?? 0)
        guard earlier == nil, incarnation > 0 else { return }
        for (old, value) in await values.all where old != key && old.hasPrefix(stem(for: number)) {
            emit(.survived(key: old, number: NumberedPayload.number(in: value.bytes) ?? -1))
            try? await values.delete(old)
        }
    }

    private func stem(for number: Int) -> String { "\(prefix).\(number % keyCount)." }
}
