import MeshConsensus
import MeshMessaging
import MeshSession
import MeshWire

/// Gives a process's commands and reads to consensus, in batches where it can, and remembers who waits for them.
///
/// Commands reach consensus in the order in which they were submitted here.
struct Submitter: Sendable {
    struct Submission {
        let command: RoomCommand
        let fences: [Fence]
        let target: WriteBatcher.Target
        let isFinal: Bool
        /// `nil` if nobody waits for the answer.
        let request: RequestID?
    }

    typealias Refusal = (request: RequestID, failure: SubmitFailure)

    private let origin: Origin
    private var operations: Operations = Operations()
    private var writes: WriteBatcher = WriteBatcher()
    private var writeSchedule: BatchSchedule = BatchSchedule()
    private var reads: ReadBatcher = ReadBatcher()
    private var readSchedule: BatchSchedule = BatchSchedule()
    private var refusals: [Refusal] = []

    init(origin: Origin) { self.origin = origin }

    /// When a batch is due, unless other requests arrive.
    var deadline: Instant? { earliest(writeSchedule.deadline, readSchedule.deadline) }

    /// The number of the last command that consensus has taken.
    var lastSequence: UInt64 { operations.nextSequence - 1 }

    /// The requests that have no answer yet, oldest first.
    var waitingRequests: [(request: RequestID, isRead: Bool)] {
        operations.waitingRequests
            + (refusals.map(\.request) + writes.requests).map { ($0, false) }
            + reads.requests.map { ($0, true) }
    }

    func isAnswered(_ sequence: UInt64) -> Bool { operations.isAnswered(sequence) }

    /// Takes the answer to a ticket, and returns the requests that have waited for it.
    mutating func takeRequests(for ticket: Ticket) -> [RequestID] { operations.answered(ticket) }

    /// Returns why consensus has refused a command; for a write in a batch, ``flush(to:now:)`` returns that.
    mutating func submit(
        _ submission: Submission,
        to consensus: inout Consensus<RoomState>,
        now: Instant
    ) -> SubmitFailure? {
        let command: RoomCommand = submission.command
        if let request = submission.request, submission.isFinal, WriteBatch.admits(command) {
            let closed: WriteBatcher.Batch? = writes.add(
                command,
                fences: submission.fences,
                to: submission.target,
                for: request
            )
            submit(closed, to: &consensus, now: now)
            if writes.isFull { submitWrites(to: &consensus, now: now) }
            return nil
        }
        submitWrites(to: &consensus, now: now)
        var record: MeshConsensus.Command = makeRecord(
            for: submission.target,
            isFinal: submission.isFinal
        )
        record.type = command.type.rawValue
        record.payload = command.payload
        record.fences = submission.fences
        do {
            let ticket: Ticket = try consensus.submit(record, now: now)
            operations.submitted(ticket, requests: submission.request.map { [$0] } ?? [])
            return nil
        } catch {
            return .refused(error)
        }
    }

    mutating func read(
        _ level: ReadLevel,
        for request: RequestID,
        from consensus: inout Consensus<RoomState>,
        now: Instant
    ) {
        submit(reads.add(request, level: level), to: &consensus, now: now)
    }

    /// Submits the collected writes, whether or not they are due.
    mutating func submitWrites(to consensus: inout Consensus<RoomState>, now: Instant) {
        submit(writes.take(), to: &consensus, now: now)
    }

    /// Submits the batches that are due, and returns the writes that consensus has refused.
    mutating func flush(to consensus: inout Consensus<RoomState>, now: Instant) -> [Refusal] {
        if writeSchedule.isDue(writes.requests.count, beside: operations, now: now) {
            submitWrites(to: &consensus, now: now)
        }
        if readSchedule.isDue(reads.requests.count, beside: operations, now: now) {
            submit(reads.take(), to: &consensus, now: now)
        }
        return exchange(&refusals, with: [])
    }

    private mutating func submit(
        _ batch: WriteBatcher.Batch?,
        to consensus: inout Consensus<RoomState>,
        now: Instant
    ) {
        guard let batch else { return }
        var record: MeshConsensus.Command = makeRecord(for: batch.target, isFinal: true)
        batch.writes.fill(&record)
        do {
            let ticket: Ticket = try consensus.submit(record, now: now)
            operations.submitted(ticket, requests: batch.requests)
            writeSchedule.didSubmit(ticket)
        } catch {
            refusals += batch.requests.map { ($0, .refused(error)) }
        }
    }

    private mutating func submit(
        _ batch: ReadBatcher.Batch?,
        to consensus: inout Consensus<RoomState>,
        now: Instant
    ) {
        guard let batch else { return }
        let ticket: Ticket = consensus.read(batch.level, now: now)
        operations.reading(ticket, requests: batch.requests)
        readSchedule.didSubmit(ticket)
    }

    /// Returns the next command, without its content.
    private func makeRecord(for target: WriteBatcher.Target, isFinal: Bool) -> MeshConsensus.Command
    {
        MeshConsensus.Command(
            type: 0,
            level: target.level,
            requiresPrimary: isFinal,
            origin: origin,
            sequence: operations.nextSequence,
            acknowledgedUpTo: operations.acknowledgedUpTo,
            session: target.session,
            payload: [],
            signature: []
        )
    }
}
