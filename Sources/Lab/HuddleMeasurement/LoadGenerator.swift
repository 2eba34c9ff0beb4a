import Huddle
import MeshNet
import MeshWire

/// Saturates the link to one participant with reliable messages.
///
/// It queues only a few round trips of data, so that a slow link is free again soon after the end.
struct LoadGenerator {
    private static let workers: Int = 8
    private static let message: [UInt8] = [UInt8](repeating: 0, count: 8192)
    private static let largestBatch: Int = 256

    let session: Session
    let recipient: ParticipantID

    /// Sends until the task is cancelled or a send fails.
    func run() async {
        await withDiscardingTaskGroup { group in
            for _ in 0..<Self.workers { group.addTask { try? await work() } }
        }
    }

    private func work() async throws(MessengerError) {
        var batch: Int = 1
        var fastest: Duration = .seconds(60)
        while !Task.isCancelled {
            let start: Instant = SystemClock.now()
            try await session.send(
                contentsOf: Array(repeating: Self.message, count: batch),
                on: Probe.loadChannel,
                to: .only([recipient]),
                deadline: .seconds(60)
            )
            let elapsed: Duration = SystemClock.now() - start
            fastest = min(fastest, elapsed)
            let isShort: Bool = elapsed < fastest * 3 + .milliseconds(200)
            batch = isShort ? min(batch * 2, Self.largestBatch) : max(batch / 2, 1)
        }
    }
}
