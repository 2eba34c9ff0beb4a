import MeshEngine
import MeshSession
import MeshWire

/// A replica's way to the ``MachineService`` of its session, from the replica's own thread.
struct MachinePort: Sendable {
    private static let backoff: Duration = .milliseconds(100)

    let session: SessionHandle
    let answered: AnsweredView = AnsweredView()

    var now: Instant { session.node.instant }

    var fences: FenceScope { get async { await session.stay.run { $0.commands.fences } } }

    var ending: HuddleError { get async { await session.read(\.machine.ending) } }

    func views() async -> MailboxSequence<LogView> { await session.read { $0.machine.subscribe() } }

    func view() async throws(HuddleError) -> LogView {
        try await session.perform { hub throws(HuddleError) in try hub.machine.view() }
    }

    /// Returns when the room has answered; ``answered`` then has the view with the command.
    func submit(
        _ command: RoomCommand,
        terms: WriteTerms = WriteTerms()
    ) async throws(HuddleError) {
        try await session.perform { hub throws(HuddleError) in
            answered.store(try await hub.machine.submit(command, terms: terms))
        }
    }

    func confirmedView() async -> LogView? {
        await session.perform { await $0.machine.confirmedView() }
    }

    /// Returns a view that has every command which the room had committed before this call.
    func currentView() async throws(HuddleError) -> LogView {
        try await session.perform { hub throws(HuddleError) in
            try await hub.context.commands.catchUp()
            return try hub.machine.view()
        }
    }

    /// Returns the first view, and a number under which the replica writes.
    func open(
        with initial: MachineSnapshot
    ) async throws(HuddleError) -> (view: LogView, writer: UInt64) {
        try await session.stay.run { stay throws(HuddleError) in
            (
                try await stay.hubs[session.id].machine.open(with: initial),
                stay.sessions.randomNumber()
            )
        }
    }

    func rejoin() async throws(HuddleError) {
        try await session.stay.run { stay throws(HuddleError) in
            try await stay.sessions.join(session.id)
        }
    }

    /// Returns the error for a command that has waited too long for the primary side.
    func shortage() async -> HuddleError {
        await session.stay.run {
            HuddleError(.timedOut, $0.primary.shortage, hint: $0.primary.advice)
        }
    }

    /// Returns at `deadline`, or when the task is cancelled.
    func sleep(until deadline: Instant) async { await session.node.sleep(for: deadline - now) }

    /// Waits before a request that the room has refused is made again.
    func backOff() async { await session.node.sleep(for: Self.backoff) }
}
