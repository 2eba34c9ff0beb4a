import MeshMessaging
import MeshConsensus
import MeshEngine
import MeshSession
import MeshSimulator
import MeshWire

/// A scenario of whole engines: sessions, participants, values under `SESSION/KEY`.
final class EngineScenario: ScenarioRun<EngineProcess> {
    private var sessions: [String] = []
    private var reads: [UInt64: String] = [:]
    /// The participants that each node has had in each session, oldest first.
    private var participations: [Int: [SessionID: [ParticipantID]]] = [:]
    /// What each node's disk keeps of the room.
    private var records: [Int: RoomRecord] = [:]
    /// The last index of the log that each process found on its disk.
    private var storedHeads: [ProcessID: UInt64] = [:]
    /// The session of each `start` command, and the sessions that have existed.
    private var starts: [UInt64: SessionID] = [:]
    private var started: Set<SessionID> = []

    override func makeProcess(_ life: Life, now: Instant) -> EngineProcess {
        cluster.makeEngine(
            life,
            seed: scenario.seed,
            isOpen: true,
            retention: scenario.retention,
            now: now
        )
    }

    override func issue(
        _ verb: Scenario.Verb,
        on index: Int,
        request: UInt64
    ) throws(ScenarioFailure) {
        let command: MeshEngine.Command
        switch verb {
        case .create:
            command = .createRoom(request, name: scenario.name, policy: scenario.policy)
        case .join(let via):
            command = .resumeRoom(request, try record(for: index, via), state: try state(of: index))
        case .leave: command = .leaveRoom(request)
        case .adoptPrimary: command = .adoptPrimary
        case .kick(let name):
            guard let process = processes[name] else { throw failure("\(name) has not run") }
            command = .remove(request, process.nodeID)
        case .put(let key, let value, let demands):
            let (session, key) = try split(key)
            command = submit(request, .put(key: key, value: Array(value.utf8)), session, demands)
        case .add(let key, let amount, let demands):
            let (session, key) = try split(key)
            command = submit(request, .add(key: key, amount: amount), session, demands)
        case .compareAndSet(let key, let expected, let value, let demands):
            let (session, key) = try split(key)
            let expectation: Expectation =
                expected == "none" ? .absent : .value(Array(expected.utf8))
            command = submit(
                request,
                .compareAndSet(key: key, expected: expectation, value: Array(value.utf8)),
                session,
                demands
            )
        case .delete(let key):
            let (session, key) = try split(key)
            command = submit(
                request,
                .delete(key: key, expected: .anything),
                session,
                Scenario.Demands()
            )
        case .read(let key, let isLocal):
            reads[request] = key
            let level: ReadLevel = scenario.policy == .majority ? .final : .linearizable
            command = .read(request, isLocal ? .local : level)
        case .acknowledgeConflict(let key):
            let (session, key) = try split(key)
            command = submit(
                request,
                .acknowledgeConflict(.value, key: key),
                session,
                Scenario.Demands()
            )
        case .requestState(let name, let isStale):
            let own: [ParticipantID] = participations[index]?[session(name)] ?? []
            guard let requester = own.dropLast(isStale ? 1 : 0).last else {
                throw failure("the node has no \(isStale ? "earlier " : "")participant in \(name)")
            }
            command = .messaging(.requestState(request, session(name), requester))
        default: command = try sessionCommand(verb, request)
        }
        try take(world.perform(command, on: index))
        if case .join = verb, let process = world.nodes[index].process {
            storedHeads[process.process] = process.status.head?.index
        }
    }

    private func sessionCommand(
        _ verb: Scenario.Verb,
        _ request: UInt64
    ) throws(ScenarioFailure) -> MeshEngine.Command {
        switch verb {
        case .startSession(let name, let activity, let slot, let mode, let demands):
            let blueprint = SessionBlueprint(
                activity: Activity(identifier: activity),
                leadMode: mode,
                slot: slot
            )
            starts[request] = session(name)
            return submit(request, .startSession(blueprint), session(name), demands)
        case .joinSession(let name):
            return submit(request, .join(nonce: request), session(name), Scenario.Demands())
        case .leaveSession(let name):
            return submit(request, .leave, session(name), Scenario.Demands())
        case .endSession(let name, let demands):
            return submit(request, .endSession(isExpiry: false), session(name), demands)
        case .send(let name, let text):
            let message = OutboundMessage(
                session: session(name),
                channel: Channel("chat"),
                payloads: [Array(text.utf8)]
            )
            return .messaging(.send(request, message))
        case .propose(let name, let text):
            return .messaging(.propose(request, session(name), Array(text.utf8)))
        case .takeLead(let name):
            return submit(request, .takeLead, session(name), Scenario.Demands())
        case .giveLead(let name, let to):
            guard let participant = participant(to, session(name)) else {
                throw failure("\(to) is not a participant in \(name)")
            }
            return submit(
                request,
                .giveLead(to: participant),
                session(name),
                Scenario.Demands()
            )
        default: preconditionFailure("a verb of sessions: \(verb)")
        }
    }

    private func submit(
        _ request: UInt64,
        _ command: RoomCommand,
        _ session: SessionID,
        _ demands: Scenario.Demands
    ) -> MeshEngine.Command {
        .submit(request, command, session: session, level: demands.level)
    }

    private func state(of index: Int) throws(ScenarioFailure) -> RecoveredState? {
        do {
            return try cluster.storedState(of: index, retention: scenario.retention)
        } catch {
            throw failure("\(error)")
        }
    }

    /// The record that a node comes back with: its own, else that of any other.
    private func record(for index: Int, _ via: Int?) throws(ScenarioFailure) -> RoomRecord {
        let known = [via, index].compactMap { $0 } + Array(scenario.nodes.indices)
        guard var record = known.lazy.compactMap({ self.records[$0] }).first else {
            throw failure("no node has a record of the room yet")
        }
        if let via { record.addresses = [world.nodes[via].address] }
        return record
    }

    // MARK: - Events

    override func handle(_ event: MeshEngine.Event, of life: Life) throws(ScenarioFailure) {
        switch event {
        case .completed(let request, .success(let committed)):
            if case .refused(let refusal) = committed.result {
                return answer(request, .refused(ScenarioRefusal(refusal)))
            }
            if let session = starts[request] { started.insert(session) }
            answer(request, .ok(committed.position))
        case .completed(let request, .failure(let failure)):
            answer(request, .refused(refusal(failure)))
        case .readReady(let request, .success(let position)):
            guard let key = reads[request], let process = world.nodes[life.node].process else {
                return
            }
            answer(
                request,
                .value(value(key, of: process), position, isPrimary: process.isPrimary)
            )
        case .readReady(let request, .failure(let failure)):
            answer(request, .refused(refusal(failure)))
        case .joined(let request), .left(let request): answer(request, .ok(nil))
        case .removed(let request, let isDone):
            answer(request, isDone ? .ok(nil) : .refused(ScenarioRefusal(reason: .notMember)))
        case .joinFailed(let request, let why): answer(request, .refused(ScenarioRefusal(why)))
        case .messaging(.received(let batch)):
            record(.message, on: life.node)
            read(batch, on: life.node)
        case .messaging(.finished(let request, let report)):
            let failure: SendFailure? = report.refusal ?? report.failures.first?.reason
            answer(request, failure.map { .refused(ScenarioRefusal($0)) } ?? .ok(nil))
        case .messaging(.snapshotWanted(let session, let position)):
            let snapshot: MessagingCommand = .provideState(session, position, .bytes([]))
            world.submit(.messaging(snapshot), to: life.node, at: world.time)
        case .messaging(.moveReady(let session)): decideMove(in: session, on: life.node)
        case .messaging(.state(let request, .success)),
            .messaging(.moveAnswered(let request, .success)):
            answer(request, .ok(nil))
        case .messaging(.state(let request, .failure(let failure))),
            .messaging(.moveAnswered(let request, .failure(let failure))):
            answer(request, .refused(ScenarioRefusal(failure)))
        case .roomRecord(let record): records[life.node] = record
        case .room(let change): tell(change, to: life.node)
        case .roomPhase(.left): presence[life.node] = .left
        case .merged(let report):
            tell(report, to: life.node)
            record(.merged, on: life.node)
        case .evidence: record(.evidence, on: life.node)
        case .branchDiscarded(let lost):
            discarded[life.node] += UInt64(lost.count)
            for write in lost { note(life.node, "gave up \(text(write.position))") }
            record(.discarded, on: life.node)
        case .roomPhase, .view, .lobby, .interestsSettled, .inviteOpened, .inviteRefused,
            .invitesChanged, .inviteUsed,
            .inviteBurned,
            .messaging, .attachment, .peer, .lock,
            .clock, .versionMismatch, .store, .audit, .invitedBack:
            break
        }
    }

    /// Reads a batch at once, which returns its credit to the sender.
    private func read(_ batch: MessageBatch, on node: Int) {
        let queue = ReadQueue(session: batch.header.session, channel: batch.header.flow.channel)
        let reader: ReadQueue.Reader = queue.subscribe()
        queue.append(batch)
        _ = queue.take(for: reader)
        queue.consume(reader)
        guard let report = queue.poll(now: world.time) else { return }
        world.submit(.messaging(.report(report)), to: node, at: world.time)
    }

    private func decideMove(in session: SessionID, on node: Int) {
        guard let process = world.nodes[node].process,
            let proposal = process.pendingMove(in: session),
            let seen = process.room?.session(session)?.log.head
        else { return }
        let request: UInt64 = takeRequest()
        let decision: RoomCommand =
            proposal.payload == Array("illegal".utf8)
            ? .refuseMove(proposal.move, note: "illegal")
            : .append(LogDraft(number: request, answers: proposal.move, payload: proposal.payload))
        let command: MessagingCommand = .decide(
            request,
            session,
            proposal.move,
            decision,
            seen: seen
        )
        world.submit(.messaging(command), to: node, at: world.time)
    }

    private func tell(_ change: RoomEvent, to node: Int) {
        if case .sessionStarted(let session) = change { started.insert(session.id) }
        if case .participantJoined(let session, let who) = change,
            who.process == world.nodes[node].process?.process
        {
            participations[node, default: [:]][session, default: []].append(who.id)
        }
        let event: EngineScenarioEvent = EngineScenarioEvent(change)
        record(event, on: node)
        note(node, event.rawValue)
    }

    private func record(_ event: EngineScenarioEvent, on node: Int) {
        history.record(event, on: node, at: world.time)
    }

    private func refusal(_ failure: SubmitFailure) -> ScenarioRefusal {
        switch failure {
        case .notJoined: ScenarioRefusal(reason: .notJoined)
        case .refused(let error): ScenarioRefusal(error, on: .engine)
        }
    }

    // MARK: - Facts

    override func value(_ key: String, of process: EngineProcess) -> String? {
        guard let (session, key) = try? split(key),  // the statement said so already
            let value = process.room?.session(session)?.values[key]
        else { return nil }
        return text(value.content)
    }

    private func text(_ content: ValueContent) -> String {
        switch content {
        case .bytes(let bytes): return String(decoding: bytes, as: UTF8.self)
        case .counter(let number): return "\(number)"
        case .set(let elements):
            return elements.map { String(decoding: $0, as: UTF8.self) }.joined(separator: "+")
        }
    }

    override func holds(_ fact: Scenario.Fact, of process: EngineProcess) -> Bool {
        switch fact {
        case .session(let name, let isThere):
            (process.room?.session(session(name)) != nil) == isThere
        case .participants(let name, let wanted, let lead):
            participants(name, process) == wanted.sorted()
                && (lead == nil || self.lead(name, process) == lead)
        case .away(let name, let wanted):
            participants(name, process) { !$0.isPresent } == wanted.sorted()
        case .lead(let name, let wanted): lead(name, process) == wanted
        case .conflict(let key, let kept, let lost):
            conflict(key, process).map { conflict in
                conflict.kept.content.map(text) == kept
                    && conflict.lost.contains { $0.content.map(text) == lost }
            } ?? false
        case .noConflicts: process.room?.conflicts.isEmpty ?? false
        default: false
        }
    }

    override func hasSubject(of fact: Scenario.Fact, in process: EngineProcess) -> Bool {
        guard let room = process.room else { return false }
        // A restarted node applies the last entries on its disk only when it learns that they are committed.
        let isRecovering: Bool =
            process.applied.index
            < min(storedHeads[process.process] ?? 0, process.status.head?.index ?? 0)
        switch fact {
        case .value where isRecovering, .session where isRecovering,
            .noConflicts where isRecovering:
            return false
        case .value(let key, _), .conflict(let key, _, _):
            // A key without a session does not pass the parser.
            guard let (session, _) = try? split(key) else { return false }
            return started.contains(session)
        case .session(let name, isThere: false): return started.contains(session(name))
        case .participants(let name, let wanted, _) where wanted.isEmpty:
            return started.contains(session(name))
        case .participants(let name, _, _), .away(let name, _), .lead(let name, _):
            return room.session(session(name)) != nil
        default: return true
        }
    }

    override func seen(_ fact: Scenario.Fact, of process: EngineProcess) -> String {
        switch fact {
        case .session(let name, _), .participants(let name, _, _), .away(let name, _),
            .lead(let name, _):
            guard process.room?.session(session(name)) != nil else {
                return "has no session \(name)"
            }
            let all = participants(name, process).joined(separator: ",")
            let away = participants(name, process) { !$0.isPresent }.joined(separator: ",")
            return
                "has participants \(all), away [\(away)], lead \(lead(name, process) ?? "nobody")"
        case .conflict, .noConflicts:
            let list = process.room?.conflicts.conflicts.map { conflict in
                let lost = conflict.lost.map { $0.content.map(text) ?? "none" }
                return "\(conflict.subject) \(conflict.key) "
                    + "kept \(conflict.kept.content.map(text) ?? "none") "
                    + "lost \(lost.joined(separator: ", "))"
            }
            return "has the conflicts [\((list ?? []).joined(separator: "; "))]"
        default: return "?"
        }
    }

    private func conflict(_ key: String, _ process: EngineProcess) -> Conflict? {
        guard let (session, key) = try? split(key) else { return nil }  // no key of this layer
        return process.room?.conflicts[Conflict.ID(session, .value, key)]
    }

    private func participants(
        _ name: String,
        _ process: EngineProcess,
        where isWanted: (Participant) -> Bool = { _ in true }
    ) -> [String] {
        let all = process.room?.session(session(name))?.participants ?? []
        return all.filter(isWanted).map { self.name(of: $0.process.tag) }.sorted()
    }

    private func lead(_ name: String, _ process: EngineProcess) -> String? {
        guard let session = process.room?.session(session(name)), let lead = session.lead else {
            return nil
        }
        return session.participant(lead).map { self.name(of: $0.process.tag) }
    }

    private func participant(_ name: String, _ session: SessionID) -> ParticipantID? {
        for node in world.nodes {
            let all = node.process?.room?.session(session)?.participants ?? []
            if let found = all.first(where: { self.name(of: $0.process.tag) == name }) {
                return found.id
            }
        }
        return nil
    }

    private func session(_ name: String) -> SessionID {
        if !sessions.contains(name) { sessions.append(name) }
        var bytes = [UInt8](repeating: 0, count: 16)
        bytes[0] = 0x5e
        bytes[15] = UInt8((sessions.firstIndex(of: name) ?? 0) & 255)
        return SessionID(bytes) ?? .zero
    }

    private func split(_ key: String) throws(ScenarioFailure) -> (SessionID, String) {
        guard let slash = key.firstIndex(of: "/") else {
            throw failure("expected SESSION/KEY on the engine layer, found `\(key)`")
        }
        return (session(String(key[..<slash])), String(key[slash...].dropFirst()))
    }
}
