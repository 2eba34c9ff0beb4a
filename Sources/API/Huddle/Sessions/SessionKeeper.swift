import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshSession
import MeshWire

/// Starts, joins, leaves and ends sessions, and keeps this node in the one that all members share.
package final class SessionKeeper {
    private let room: RoomContext
    private let port: any EnginePort
    private let commands: CommandRunner
    private let hubs: SessionRegistry
    private var hasJoinedShared: Bool = false

    init(_ room: RoomContext, _ commands: CommandRunner, hubs: SessionRegistry) {
        self.room = room
        self.commands = commands
        self.hubs = hubs
        port = room.port
    }

    /// The room's sessions, oldest first.
    var all: [SessionID] {
        (room.state?.sessions ?? []).sorted { $0.startedAt < $1.startedAt }.map(\.id)
    }

    /// Draws from the node's own source, which a simulation seeds.
    package func randomNumber() -> UInt64 {
        let random: SessionID = port.newIdentifier()
        return random.bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }

    // MARK: Starting

    /// Starts a session, and joins it.
    func start(_ blueprint: SessionBlueprint) async throws(HuddleError) -> SessionID {
        let id: SessionID = port.newIdentifier()
        try await commands.submit(.startSession(blueprint), to: id)
        // The session exists now, so a cancellation can no longer undo the call.
        try await join(id, cancellation: .ignored)
        return id
    }

    /// Opens a standing session for the application, also while a restarted node has no view yet.
    ///
    /// If the stored state has data of that session, it returns at once, and the join follows.
    func open(_ name: String) async throws(HuddleError) -> SessionID {
        guard port.isRecovering, name != SessionID.sharedName else {
            return try await joinStanding(name)
        }
        try room.require()
        let id: SessionID = SessionID(standing: name)
        if let stored = room.state?.session(id),
            stored.lifetime == .stored || stored.values.count > 0
        {
            hubs[id].inbox.holdSends()
            joinLater(name)
            return id
        }
        try await room.waitForView(until: .distantFuture)
        return try await joinStanding(name)
    }

    private func joinLater(_ name: String) {
        let id: SessionID = SessionID(standing: name)
        guard room.joins[id] == nil else { return }
        // Each attempt is bounded, because the session's operations wait for it.
        let deadline: Instant = port.now + CommandRunner.timeout
        room.joins[id] = port.spawn { _ in
            var failure: HuddleError.Kind?
            do throws(HuddleError) {
                try await self.room.waitForView(until: deadline)
                try await self.joinStanding(name)
            } catch {
                failure = error.kind
            }
            self.room.joins[id] = nil
            if failure == .timedOut {
                self.joinLater(name)
            } else if failure != nil {
                self.port.sends.close(id)
            }
        }
    }

    /// Joins the standing session of this name, and starts it if necessary.
    @discardableResult
    func joinStanding(
        _ name: String,
        options: SessionOptions = SessionOptions(capacity: UInt8(Limits.members))
    ) async throws(HuddleError) -> SessionID {
        guard (1...SessionID.nameLimit).contains(name.utf8.count) else {
            throw HuddleError(
                .tooLarge,
                "the session name must be 1 to \(SessionID.nameLimit) bytes long"
            )
        }
        let id: SessionID = SessionID(standing: name)
        let payload: [UInt8] = id == .shared ? Array(room.givenName.utf8) : []
        let blueprint: SessionBlueprint = SessionBlueprint(
            activity: Activity(identifier: "huddle.\(name)", payload: payload),
            options: options
        )
        var cancellation: Cancellation = .endsWait
        // Another node may start or end the session between the two steps.
        for attemptsLeft in (0..<8).reversed() {
            do throws(HuddleError) {
                if room.state?.session(id) == nil {
                    try await commands.submit(
                        .startSession(blueprint),
                        to: id,
                        cancellation: cancellation
                    )
                    cancellation = .ignored
                }
                try await join(id, cancellation: cancellation)
                break
            } catch {
                let isRace: Bool = error.refusal == .sessionExists || error.kind == .noSession
                guard isRace, attemptsLeft > 0 else { throw error }
            }
        }
        return id
    }

    /// Starts an activity in SharePlay's slot, without joining it.
    ///
    /// It replaces the session `expected`, or else the one that the application was last told of. If
    /// somebody else has started the same activity meanwhile, that session is returned.
    func activate(
        _ activity: Activity,
        options: Session.Options,
        expected: SessionID? = nil
    ) async throws(HuddleError) -> (id: SessionID, isNew: Bool) {
        guard !port.isStopping else { throw .stopped }
        guard room.isJoined else { throw .noRoom }
        let slot: String = SessionUpdate.activitySlot
        let known: SessionHub? = hubs.running.first { $0.participants.info?.slot == slot }
        let blueprint: SessionBlueprint = SessionBlueprint(
            activity: activity,
            lifetime: options.endsWhenInitiatorLeaves ? .endsWhenInitiatorLeaves : .untilEmpty,
            options: options.inner,
            slot: slot,
            expected: expected ?? known?.context.id ?? .zero
        )
        let id: SessionID = port.newIdentifier()
        let timeout: Duration = .seconds(5) + port.roundTrip * 4
        let committed: Committed = try await commands.submit(
            .startSession(blueprint),
            to: id,
            within: timeout
        )
        return if case .merged(let other) = committed.result { (other, false) } else { (id, true) }
    }

    // MARK: Joining and leaving

    @discardableResult
    func join(
        _ id: SessionID,
        cancellation: Cancellation = .endsWait
    ) async throws(HuddleError) -> Participant {
        try room.require()
        if let participant = hubs[id].context.localParticipant {
            // A new join overrules a leave that the room has not taken yet.
            hubs[id].participants.owedCommand = nil
            return participant
        }
        do {
            let nonce: UInt64 = hubs[id].participants.nonce
            try await commands.submit(.join(nonce: nonce), to: id, cancellation: cancellation)
        } catch {
            // The nonce has made an identifier that somebody else has.
            if error.refusal == .invalid { hubs[id].participants.discardNonce() }
            guard case .alreadyJoined? = error.refusal else { throw error }
        }
        guard let participant = hubs[id].context.localParticipant else { throw .sessionEnded }
        return participant
    }

    func leave(_ id: SessionID) async throws(HuddleError) {
        do {
            try await commands.submit(.leave, to: id, cancellation: .ignored)
        } catch {
            guard error.refusal == .notJoined || error.refusal == .noSuchSession else {
                throw error
            }
            // A node that never joined has no participation that the log could end.
            if hubs[id].context.localParticipant == nil { hubs[id].invalidate(.left) }
        }
    }

    func end(_ id: SessionID) async throws(HuddleError) {
        do {
            try await commands.submit(.endSession(isExpiry: false), to: id, cancellation: .ignored)
        } catch {
            guard error.refusal == .noSuchSession else { throw error }
        }
    }

    /// Submits a leave or an end as soon as the room can take it, unless this node joins again first.
    func owe(_ command: RoomCommand, to id: SessionID) {
        let hub: SessionHub = hubs[id]
        guard hub.context.local != nil else { return }
        hub.participants.owedCommand = command
        submitOwedCommand(of: hub)
    }

    func didInstallUsableView() {
        joinShared()
        for hub in hubs.running { submitOwedCommand(of: hub) }
    }

    private func submitOwedCommand(of hub: SessionHub) {
        guard let command = hub.participants.owedCommand, let view = room.usableView,
            view.isPrimary || !command.demandsPrimary
        else { return }
        port.handle(.submit(port.takeRequest(), command, session: hub.context.id, level: .majority))
    }

    // MARK: The shared session

    /// Whether a write to the shared session needs no join first.
    var isInShared: Bool {
        room.isMember && !room.isOver && room.joins[.shared] == nil
            && hubs[.shared].participants.owedCommand == nil && port.isParticipant(in: .shared)
    }

    /// Waits for the running attempt to join the shared session, if there is one.
    package func waitForShared() async { await room.waitForJoin(of: .shared) }

    /// Begins to join the shared session, unless that is done or under way.
    func joinShared() {
        guard room.isMember, !hasJoinedShared, room.joins[.shared] == nil else { return }
        let view: ViewSummary? = room.view
        if port.isRecovering { hubs[.shared].inbox.holdSends() }
        room.joins[.shared] = port.spawn { _ in await self.joinShared(in: view) }
    }

    private func joinShared(in view: ViewSummary?) async {
        var failure: HuddleError?
        do throws(HuddleError) { try await joinStanding(SessionID.sharedName) } catch {
            failure = error
        }
        guard !room.isOver else { return }
        room.joins[.shared] = nil
        hasJoinedShared = failure == nil
        // After other failures, the next usable view brings another attempt.
        if failure?.kind == .timedOut || room.view != view { joinShared() }
    }

    func didLeaveShared(_ participant: MeshSession.Participant, reason: ParticipantLeaveReason) {
        // Only a merge restores a participant that the room has dropped, and a return may need none.
        if participant.process == port.process, reason == .expired || reason == .unobserved {
            hasJoinedShared = false
        }
        // Another's place may be the one that this node was refused.
        joinShared()
    }
}

extension SessionID {
    /// The longest name of a standing session; with "huddle." it is the activity's identifier.
    static let nameLimit: Int = 248
    /// The standing session that every member's node joins by itself.
    static let sharedName: String = "room"
    static let shared: SessionID = SessionID(standing: sharedName)

    /// The identifier of a standing session: a short name and zeros, or a long name's hash and FF.
    init(standing name: String) {
        let text: [UInt8] = Array(name.utf8)
        let bytes: [UInt8] =
            text.count < 16
            ? text + Array(repeating: 0, count: 16 - text.count)
            : Array(Hash.plain(text.raw, outputBytes: 32).prefix(15)) + [0xff]
        self = SessionID(bytes) ?? .zero
    }
}
