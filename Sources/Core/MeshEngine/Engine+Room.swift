import MeshMessaging
package import MeshConsensus
import MeshCrypto
import MeshSession
import MeshTransport
import MeshWire

/// Into a room, through its life, and out of it.
extension Engine {
    mutating func createRoom(
        _ name: String,
        _ policy: PartitionPolicy,
        request: RequestID,
        now: Instant
    ) {
        guard isFree(request) else { return }
        let record = RoomRecord(
            secret: RoomSecret(from: &secrets),
            name: name,
            addresses: [],
            policy: policy
        )
        enter(record, now: now)
        membership = .entering(request, record, deadline: now + configuration.admissionTimeout)
        let founder: NodeID? = configuration.createsOpenRooms ? nil : process.nodeID
        start(with: Roster(secret: record.secret, founder: founder), now: now)
        consensus?.create(now: now)
        events.append(.roomPhase(.connecting))
    }

    mutating func resume(
        _ record: RoomRecord,
        from state: RecoveredState?,
        request: RequestID,
        now: Instant
    ) {
        guard isFree(request, as: state?.kind) else { return }
        guard record.level <= configuration.features.level else {
            return events.append(.joinFailed(request, .outdated(needs: record.level)))
        }
        enter(record, now: now)
        for address in record.addresses {
            contacts.note(address, nodeID: nil, isMember: true, now: now)
        }
        membership = .resuming(request, record, until: now + configuration.resumeWindow)
        events.append(.roomPhase(.connecting))
        if let state {
            consensus?.recover(state, within: configuration.resumeWindow * 4 / 5, now: now)
        }
        start(with: record.roster ?? Roster(secret: record.secret, founder: nil), now: now)
    }

    /// Takes the first roster; a founder, or any node in an open room, certifies itself.
    private mutating func start(with first: Roster, now: Instant) {
        var first: Roster = first
        let kind: Certificate.Kind = process.kind == .temporary ? .guest : .member
        if !first.departed.contains(process.nodeID) {
            first.admit(process.nodeID, as: kind, by: identity)
        }
        setRoster(first, now: now)
        finishInterruptedDeparture(now: now)
    }

    /// Whether there is no room yet; then a life begins in which one may be entered.
    mutating func isFree(_ request: RequestID, as kind: ProcessKind? = nil) -> Bool {
        guard case .none = membership else {
            events.append(.joinFailed(request, .busy))
            return false
        }
        if wasInRoom || kind != nil {
            let random: UInt64 = secrets.word()
            endpoint.beginLife(
                incarnation: kind?.incarnation(random: random)
                    ?? configuration.incarnation(random: random)
            )
            operations = Operations()
            wasInRoom = false
        }
        return true
    }

    /// Gives up or begins what is due.
    mutating func advanceMembership(to now: Instant) {
        switch membership {
        case .searching(var attempt)
        where attempt.deadline <= now && !attempt.isExtended
            && attempt.dials.contains(where: { endpoint.isAnswered($0) }):
            // A handshake takes up to four round trips, each of which may be seconds long.
            (attempt.deadline, attempt.isExtended) = (now + configuration.joinTimeout, true)
            membership = .searching(attempt)
        case .searching(let attempt) where attempt.deadline <= now:
            abandon(attempt, now: now)
            events.append(.joinFailed(attempt.request, attempt.finalFailure))
            events.append(.roomPhase(.none))
        case .entering(let request, let record, let deadline) where deadline <= now:
            let extended: Instant =
                (consensus?.lastJoinProgress ?? .zero) + configuration.admissionTimeout
            guard extended <= now else {
                membership = .entering(request, record, deadline: extended)
                return
            }
            forgetRoom(now: now)
            events.append(.joinFailed(request, admissionFailure))
            events.append(.roomPhase(.none))
        case .resuming(let request, let record, let until) where until <= now:
            // Nobody who is in the room took us in: we are the room until we meet the others. Who is
            // listed already keeps its promises and waits for its view, however late it wakes.
            if consensus?.role == .joining { foundAgain(record, now: now) }
            if consensus?.role == .suspended {
                // A majority must say first what the room had decided; the node waits in it for them.
                return waitAsMember(record, request: request, now: now)
            }
            membership = .entering(request, record, deadline: now + configuration.admissionTimeout)
        case .none, .searching, .entering, .resuming, .member, .leaving:
            break
        }
    }

    /// Ends the wait of a node that is in the room, but lacks a quorum or a working disk.
    mutating func waitAsMember(_ record: RoomRecord, request: RequestID, now: Instant) {
        membership = .member(record)
        announceArrival(now: now)
        events.append(contentsOf: [.roomPhase(.joined), .joined(request)])
        events.append(.roomRecord(completed(record)))
    }

    private mutating func foundAgain(_ record: RoomRecord, now: Instant) {
        let promised: Epoch = consensus?.promised ?? .zero
        consensus = makeConsensus(record, now: now)
        for link in links { consensus?.reachable(link.process, now: now) }
        consensus?.resume(promised: promised, now: now)
    }

    // MARK: In

    mutating func enter(_ record: RoomRecord, now: Instant) {
        (replacedAt, dismissedBy, hasLeftUnconfirmed) = (nil, nil, false)
        require(record.level, now: now)
        endpoint.setRoom(record.secret, now: now)
        endpoint.setRoster([], isOpen: false, now: now)
        consensus = makeConsensus(record, now: now)
        for link in links { consensus?.reachable(link.process, now: now) }
    }

    private static func label(_ purpose: SigningPurpose) -> SignatureLabel {
        switch purpose {
        case .head: .head
        case .relay: .relay
        }
    }

    private mutating func makeConsensus(
        _ record: RoomRecord,
        now: Instant
    ) -> Consensus<RoomState> {
        let room = record.secret.room
        var consensusConfiguration = ConsensusConfiguration(room: room)
        consensusConfiguration.policy = record.policy
        consensusConfiguration.paces = CommandType.paces
        consensusConfiguration.verifiesOwnCommands = false
        consensusConfiguration.retention = configuration.retention
        configuration.consensus(&consensusConfiguration)
        return Consensus(
            configuration: consensusConfiguration,
            process: process,
            // A node with a disk outranks the others, whose views could not outlast them.
            ability: process.isDurable ? max(192, configuration.ability) : configuration.ability,
            machine: .empty(configuration.retention, features: configuration.features),
            digest: { Hash.digest(.entry, $0) },
            verify: { [verifier = configuration.verifier] command in
                verifier.isValid(
                    SignedMessage(
                        .operation,
                        room: room,
                        fields: command.signedBytes,
                        signer: command.origin.nodeID,
                        signature: command.signature
                    )
                )
            },
            signing: Signing(
                sign: { [identity] purpose, bytes in
                    identity.sign(Self.label(purpose), room: room, bytes).bytes
                },
                verify: { [verifier = configuration.verifier] purpose, node, bytes, signature in
                    verifier.isValid(
                        SignedMessage(
                            Self.label(purpose),
                            room: room,
                            fields: bytes,
                            signer: node,
                            signature: signature
                        )
                    )
                }
            ),
            seed: generator.next(),
            now: now
        )
    }

    /// The view, its leader or this node's role changed.
    mutating func viewChanged(now: Instant) {
        guard let view = consensus?.view else { return }
        discovery.setView(view.epoch)
        messaging.isPrimary = view.primary
        if let summary = summary { events.append(.view(summary)) }
        reviewPlayback(now: now)
        expelRevoked(now: now)
        guard consensus?.isUsable == true,
            consensus?.role == .member || consensus?.role == .leader
        else { return }
        switch membership {
        case .entering(let request, var record, _), .resuming(let request, var record, _):
            record.policy = consensus?.policy
            membership = .member(record)
            events.append(.roomPhase(.joined))
            events.append(.joined(request))
            events.append(.roomRecord(completed(record)))
            announceArrival(now: now)
            showProfile(for: nil, now: now)
            upkeep.linksChanged(peers: links.count, now: now)
            discovery.hurry(now: now)
        case .member:
            // It waited for a majority, as no member of any view yet.
            if appliedRoom?.member(process)?.profile.isEmpty == true {
                showProfile(for: nil, now: now)
            }
        case .none, .searching, .leaving:
            break
        }
    }

    /// The rule that the room follows, once it is known.
    package var policy: PartitionPolicy? { inspectConsensus { $0.policy } }

    /// The members heard and those that it takes, while there are too few.
    private var suspension: ViewSummary.Suspension? {
        guard case .suspended(let have, let need)? = inspectConsensus({ $0.suspension }) ?? nil
        else { return nil }
        return .init(have: have, need: need)
    }

    /// The view in the words of the application.
    var summary: ViewSummary? {
        guard let view else { return nil }
        return ViewSummary(
            epoch: view.epoch,
            members: view.members.map(\.process),
            leader: isRecovering ? nil : view.leader,
            isPrimary: inspectConsensus { $0.isPrimary } ?? false,
            isUsable: inspectConsensus { $0.isUsable && $0.role != .suspended } ?? false,
            suspension: suspension
        )
    }

    // MARK: Out

    mutating func leave(request: RequestID, now: Instant) {
        switch membership {
        case .none:
            events.append(.left(request))
        case .searching(let attempt):
            abandon(attempt, now: now)
            events.append(.joinFailed(attempt.request, .notFound))
            events.append(.left(request))
            events.append(.roomPhase(.none))
        case .leaving(let former, let record):
            // The first caller hears now that the node goes; the room is forgotten once for both.
            events.append(.left(former))
            membership = .leaving(request, record)
        case .entering(let joining, let record, _), .resuming(let joining, let record, _):
            events.append(.joinFailed(joining, .notFound))
            membership = .leaving(request, record)
            consensus?.leave(now: now)
        case .member(let record):
            messaging.prepareToLeave()
            membership = .leaving(request, record)
            consensus?.leave(now: now)
        }
    }

    mutating func leftRoom(_ exit: RoomExit, now: Instant) {
        let request: RequestID? =
            if case .leaving(let request, _) = membership { request } else { nil }
        switch membership {
        case .entering(let joining, _, _), .resuming(let joining, _, _):
            let failure: AdmissionFailure =
                switch exit {
                case .evicted: .evicted
                case .outdated(let level): .outdated(needs: level)
                default: admissionFailure
                }
            events.append(.joinFailed(joining, failure))
        default: break
        }
        hasLeftUnconfirmed = consensus?.hasLeftUnconfirmed == true
        forgetRoom(now: now)
        if exit == .evicted { events.append(.audit(.evicted)) }
        events.append(.roomPhase(.left(exit)))
        if let request { events.append(.left(request)) }
    }

    /// Why the room has not taken this node, if no member gave a reason.
    private var admissionFailure: AdmissionFailure {
        replacedAt == nil ? .notAdmitted : .duplicateIdentity
    }

    mutating func refused(_ refusal: JoinRefusal, now: Instant) {
        switch membership {
        case .entering(let request, _, _), .resuming(let request, _, _):
            let failure: AdmissionFailure =
                switch refusal {
                case .full: .roomFull
                case .duplicateIdentity: .duplicateIdentity
                default: admissionFailure
                }
            forgetRoom(now: now)
            events.append(.joinFailed(request, failure))
            events.append(.roomPhase(.none))
        case .none, .searching, .member, .leaving:
            break
        }
    }

    mutating func forgetRoom(now: Instant) {
        if let due = dismissal.take() { events.append(.removed(due.request, isDone: false)) }
        (roster, voidCertificates) = (nil, VoidCertificates())
        for (request, isRead) in operations.abandon() {
            if isRead {
                events.append(.readReady(request, .failure(.notJoined)))
            } else {
                complete(request, .failure(.notJoined), now: now)
            }
        }
        endpoint.closeInvites(now: now)
        endpoint.closeAll(reason: .leaving, now: now)
        endpoint.setRoom(nil, now: now)
        levels = LevelTracker()
        require(.base, now: now)
        discovery.setRoom(nil, now: now)
        contacts.removeAll()
        wasInRoom = true
        consensus = nil
        observer = RoomObserver(seen: .empty)
        membership = .none
        upkeep = Upkeep()
        forgetLeases()
        playback.isClockRequested = false
        publish([], of: nil, now: now)
        reviewPlayback(now: now)
    }
}

extension RoomState {
    /// The state of a room that was just founded.
    static var empty: RoomState { empty(.standard) }

    static func empty(_ retention: RetentionLimits, features: FeatureSet = .current) -> RoomState {
        RoomState(retention: retention, features: features) { Hash.digest(.participant, $0) }
    }
}
