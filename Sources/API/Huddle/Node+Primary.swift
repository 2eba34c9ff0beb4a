import MeshConsensus
package import MeshEngine
import MeshCrypto
import MeshSession
import MeshWire

// The room's policy, and this node's part in its primary side.

extension Node {
    private static let handoverTimeout: Duration = .seconds(2)

    /// The policy of the room that the node is in.
    var partitionPolicy: PartitionPolicy {
        driver.engine.policy.map(PartitionPolicy.init) ?? .majority
    }

    /// Whether this run has upgraded a stored `available` room, whose policy is now the default.
    package var hasLeftAvailable: Bool { stay.hasLeftAvailable }

    /// Whether writes and reads require the primary side unless their callers say otherwise.
    var writesAreFinal: Bool { driver.engine.writesAreFinal }

    func adoptPrimary() throws(HuddleError) {
        guard case .joined = lifeCycle.phase else { throw .noRoom }
        // The others are there, and a second primary side would make promises beside theirs.
        if let transfer = transferProgress {
            throw HuddleError(
                .refused,
                "the other members are in reach, and this node is \(transfer.text)",
                hint: "wait for that"
            )
        }
        handle(.adoptPrimary)
    }

    /// Lets the other members stay primary while this machine sleeps, and waits briefly until they can.
    package func prepareForSleep() async {
        guard !isStopped else { return }
        handle(.setSleeping(true))
        let deadline: Instant = instant + Self.handoverTimeout
        while driver.engine.owesPrimaryRole, !isStopped, !Task.isCancelled, instant < deadline {
            await sleep(for: .milliseconds(10))
        }
    }

    /// Takes this node's rank back with its next view.
    package func didWake() { if !isStopped { handle(.setSleeping(false)) } }

    /// Says that this side is not the primary one, and whom it waits for.
    var primaryShortage: String {
        let problem: String = "this node is not on the room's primary side"
        if let transfer = transferProgress { return "\(problem) yet; it is \(transfer.text)" }
        guard let missing = missingQuorum else {
            return "\(problem); enough members are in reach, but have not formed a view yet"
        }
        let names: [String] = missing.nodes.map { knownName(of: $0) }
        return "\(problem), and waits for \(missing.describe(names: names))"
    }

    /// Converts the engine's refusal; one for lack of the primary side names the ways out.
    func error(for failure: SubmitFailure, isRead: Bool = false) -> HuddleError {
        let outcome: String
        switch failure {
        case .refused(.suspended): outcome = isRead ? "cannot read" : "nothing was written"
        case .refused(.inDoubt): outcome = "the write was sent, and may still take effect"
        default: return HuddleError(failure)
        }
        var error: HuddleError = HuddleError(
            .suspended,
            "\(outcome): \(primaryShortage)",
            hint: waysOut,
            commandHint: isReuniting
                ? "wait for that, which 'huddle status' follows; until then, read with --local and "
                    + "write with --mergeable"
                : "reconnect the missing members; until then, read with --local and write with "
                    + "--mergeable, or run 'huddle adopt' if they are gone for good"
        )
        error.mayTakeEffect = failure == .refused(.inDoubt)
        return error
    }

    /// Whether the members that this side needs are in reach, so that an adoption would be wrong.
    private var isReuniting: Bool { transferProgress != nil || missingQuorum == nil }

    var waysOut: String {
        guard !isReuniting else {
            return "wait for that; until then, read the local copy and write with 'mergeable: true'"
        }
        return "reconnect the missing members; until then, read the local copy and write with "
            + "'mergeable: true', or call Room.adoptPrimary() if they are gone for good"
    }

    /// `nil` unless a large state is on its way, without which this node cannot be with the others.
    package var transferProgress: StateTransfer? {
        driver.engine.transferProgress.map(StateTransfer.init)
    }

    private func knownName(of node: NodeID) -> String {
        let name: String = name(of: node)
        return name.isEmpty ? node.shortFingerprint : name
    }
}

extension MissingQuorum {
    /// Says whom a side waits for, such as "1 of the servers ada, bob"; `names` are those of its nodes.
    package func describe(names: [String]) -> String {
        let list: String = names.joined(separator: ", ")
        let noun: String = areServers ? "server" : "member"
        guard names.count >= count else {
            return "\(count) more \(noun)\(count == 1 ? "" : "s")"
                + (names.isEmpty ? "" : ", including \(list)")
        }
        guard names.count > 1 else { return "the \(noun) \(list)" }
        return (names.count > count ? "\(count) of " : "") + "the \(noun)s \(list)"
    }
}
