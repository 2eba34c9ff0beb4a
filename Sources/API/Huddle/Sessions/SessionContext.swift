import MeshEngine
import MeshSession
import MeshWire

/// The facts that the components of one session share; only its ``SessionHub`` changes them.
final class SessionContext {
    let id: SessionID
    let room: RoomContext
    let port: any EnginePort
    let commands: CommandRunner
    let profiles: ProfileCache
    /// This node's participant, as of the events that were delivered.
    private(set) var local: Participant?
    /// Why the last local participation ended.
    private(set) var invalidation: GroupSessionError?
    /// Why the session is over.
    private(set) var end: GroupSessionError?

    init(_ id: SessionID, in room: RoomContext, _ commands: CommandRunner, profiles: ProfileCache) {
        self.id = id
        self.room = room
        self.commands = commands
        self.profiles = profiles
        port = room.port
    }

    var isOver: Bool { end != nil }
    var sendKey: SendKey { SendKey(session: id, stay: room.number) }

    /// The replicated state; `nil` once the session or the stay has ended.
    var state: RoomSession? { room.state?.session(id) }
    var participants: [Participant] { (state?.participants ?? []).map(profiles.participant) }

    /// This node's participant in ``state``, which may be ahead of ``local``.
    var localParticipant: Participant? {
        state?.participant(of: port.process).map(profiles.participant)
    }

    var lead: Participant? { state.flatMap { participant($0.lead, in: $0) } }

    func participant(_ id: ParticipantID?, in state: RoomSession) -> Participant? {
        id.flatMap(state.participant).map(profiles.participant)
    }

    @discardableResult
    func submit(
        _ command: RoomCommand,
        terms: WriteTerms = WriteTerms(),
        cancellation: Cancellation = .endsWait
    ) async throws(HuddleError) -> Committed {
        try await commands.submit(command, to: id, terms: terms, cancellation: cancellation)
    }

    /// Ends the readers of a participation; later ones get a new broadcast, unless the session is over.
    func renew<Element>(_ broadcast: inout Broadcast<Element>) {
        broadcast.finish()
        if !isOver { broadcast = Broadcast(capacity: broadcast.capacity) }
    }

    func didJoin(as participant: Participant) { local = participant }

    func didLeave(_ reason: GroupSessionError) {
        local = nil
        invalidation = reason
    }

    func didEnd(_ reason: GroupSessionError) { end = reason }
}
