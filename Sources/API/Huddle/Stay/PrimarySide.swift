import MeshConsensus
package import MeshEngine
import MeshWire

/// Knows whether this node is on the room's primary side, and says what it waits for if it is not.
package struct PrimarySide {
    private static let handoverTimeout: Duration = .seconds(2)

    private let room: RoomContext
    private let port: any EnginePort
    private let profiles: ProfileCache

    init(_ room: RoomContext, profiles: ProfileCache) {
        self.room = room
        self.profiles = profiles
        port = room.port
    }

    var policy: PartitionPolicy { port.policy.map(PartitionPolicy.init) ?? .majority }

    /// `nil` unless a large state is on its way, without which this node cannot be with the others.
    package var transfer: StateTransfer? { port.transferProgress.map(StateTransfer.init) }

    /// The voters that this side needs in order to be the primary one.
    package var missingQuorum: MissingQuorum? { port.missingQuorum }

    /// Whether this node has no vote of its own, because its stored state may be outdated.
    package var isStale: Bool { port.isStale }

    /// Says that this side is not the primary one, and whom it waits for.
    var shortage: String {
        let problem: String = "this node is not on the room's primary side"
        if let transfer { return "\(problem) yet; it is \(transfer.text)" }
        guard let missing = missingQuorum else {
            return "\(problem); enough members are in reach, but have not formed a view yet"
        }
        let names: [String] = missing.nodes.map(profiles.label)
        return "\(problem), and waits for \(missing.describe(names: names))"
    }

    /// What a program can do about the ``shortage``.
    var advice: String {
        guard !isReuniting else {
            return "wait for that; until then, read the local copy and write with 'mergeable: true'"
        }
        guard !needsAdoption else {
            return "call Room.adoptPrimary() to go on without those writes"
        }
        return "reconnect the missing members; until then, read the local copy and write with "
            + "'mergeable: true', or call Room.adoptPrimary() if they are gone for good"
    }

    /// The same for the command line.
    private var commandAdvice: String {
        guard !isReuniting else {
            return
                "wait for that, which 'huddle status' follows; until then, read with --local and "
                + "write with --mergeable"
        }
        guard !needsAdoption else { return "run 'huddle adopt' to go on without those writes" }
        return "reconnect the missing members; until then, read with --local and write with "
            + "--mergeable, or run 'huddle adopt' if they are gone for good"
    }

    private var needsAdoption: Bool { missingQuorum?.haveLostWrites == true }

    /// Whether the members that this side needs are in reach, so that an adoption would be wrong.
    private var isReuniting: Bool { transfer != nil || missingQuorum == nil }

    /// Converts the engine's refusal; one for lack of the primary side says what to do.
    func error(for failure: SubmitFailure, isRead: Bool = false) -> HuddleError {
        let outcome: String
        switch failure {
        case .refused(.suspended): outcome = isRead ? "cannot read" : "nothing was written"
        case .refused(.inDoubt): outcome = "the write was sent, and may still take effect"
        default: return HuddleError(failure)
        }
        var error: HuddleError = HuddleError(
            .suspended,
            "\(outcome): \(shortage)",
            hint: advice,
            commandHint: commandAdvice
        )
        error.mayTakeEffect = failure == .refused(.inDoubt)
        return error
    }

    /// Makes this side the primary one.
    func adopt() throws(HuddleError) {
        guard room.isJoined else { throw .noRoom }
        // The others are there, and a second primary side would make promises beside theirs.
        if let transfer {
            throw HuddleError(
                .refused,
                "the other members are in reach, and this node is \(transfer.text)",
                hint: "wait for that"
            )
        }
        port.handle(.adoptPrimary)
    }

    /// Lets the other members stay primary while this machine sleeps, and waits briefly until they can.
    package func prepareForSleep() async {
        guard !port.isStopping else { return }
        port.handle(.setSleeping(true))
        let deadline: Instant = port.now + Self.handoverTimeout
        while port.owesPrimaryRole, !port.isStopping, !Task.isCancelled, port.now < deadline {
            await port.sleep(for: .milliseconds(10))
        }
    }

    /// Takes this node's rank back with its next view.
    package func didWake() { if !port.isStopping { port.handle(.setSleeping(false)) } }
}

extension MissingQuorum {
    /// Says whom a side waits for, such as "1 of the servers ada, bob"; `names` are those of its nodes.
    package func describe(names: [String]) -> String {
        let list: String = names.joined(separator: ", ")
        guard !haveLostWrites else {
            return "an adoption, because writes were lost in the restart of \(list)"
        }
        let noun: String = areServers ? "server" : "member"
        guard names.count >= count else {
            return "\(count) more \(noun)\(count == 1 ? "" : "s")"
                + (names.isEmpty ? "" : ", including \(list)")
        }
        guard names.count > 1 else { return "the \(noun) \(list)" }
        return (names.count > count ? "\(count) of " : "") + "the \(noun)s \(list)"
    }
}
