import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Chooses a client's random actions in the sessions of a room.
struct ClientWorkload {
    let client: SimulatedClient
    let room: RoomState
    let process: ProcessID
    /// The session that holds the run's values, which clients neither leave nor end.
    let permanent: SessionID
    var draw: SeededGenerator

    private var calls: ClientCalls { client.calls }
    private var records: ClientRecords { client.records }

    /// Queues one action's commands, and returns its description.
    mutating func act() -> String {
        let session: RoomSession = draw.pick(room.sessions)
        if draw.happens(room.sessions.count < 3 ? 0.1 : 0.02) { return startSession() }
        let own: ParticipantID? = session.participant(of: process)?.id
        guard let participant = client.participants.first(where: { $0.identity.id == own }) else {
            calls.submit(.join(nonce: records.takeNumber()), in: session.id)
            return "join a session"
        }
        guard participant.maySend else { return "wait for a state transfer" }
        switch draw.next() % 32 {
        case 0..<3 where session.id != permanent:
            // Messages sent just before are the ones that a departure can overtake.
            _ = send(as: participant, in: session)
            let ends: Bool = draw.happens(0.25)
            calls.submit(ends ? .endSession(isExpiry: false) : .leave, in: session.id)
            return ends ? "end a session" : "leave a session"
        case 3..<5:
            client.replace(draw.pick(participant.readers))
            return "replace a reader"
        case 5: return cancelSend()
        case 6:
            participant.publish()
            return "publish a latest value"
        case 7..<10 where session.id != permanent && session.id.words.0.isMultiple(of: 2):
            return useMachine(of: session)
        case 7:
            let draft = LogDraft(number: records.takeNumber(), payload: [1])
            calls.submit(draw.happens(0.7) ? .append(draft) : .takeLead, in: session.id)
            return "append to the log or take the lead"
        case 8..<10:
            let move: [UInt8] = Array("move \(records.takeNumber())".utf8)
            calls.start(.move(move)) { .messaging(.propose($0, session.id, move)) }
            return "propose a move"
        case 10..<12: return useJournal(of: session)
        case 12..<18:
            participant.sendFast(key: draw.pick([1, 2, 3]), size: draw.pick([20, 20, 20, 4000]))
            return "fast message \(records.lastNumber)"
        default: return send(as: participant, in: session)
        }
    }

    private mutating func useMachine(of session: RoomSession) -> String {
        guard let machine = session.log.machine, draw.happens(0.8) else {
            let snapshot = MachineSnapshot(
                name: "load",
                version: 1,
                mark: session.log.head,
                bytes: [1]
            )
            calls.submit(
                .saveSnapshot(snapshot, replacing: session.log.machine?.savedAt ?? .zero),
                in: session.id
            )
            return "save a state machine's snapshot"
        }
        let batch = CommandBatch(
            writer: process.tag,
            previous: machine.writers[process.tag],
            payloads: [[1], [2]]
        )
        calls.submit(.appendCommands(batch), in: session.id)
        return "append commands"
    }

    private mutating func startSession() -> String {
        let slot: String = room.sessions.count < 3 ? draw.pick(["", "activity"]) : "activity"
        let blueprint = SessionBlueprint(
            activity: Activity(identifier: "load"),
            leadMode: .switchable,
            slot: slot,
            expected: room.sessions.first { !slot.isEmpty && $0.slot == slot }?.id ?? .zero
        )
        let id = SessionID(words: (draw.next(), records.takeNumber()))
        calls.submit(.startSession(blueprint), in: id)
        calls.submit(.join(nonce: records.takeNumber()), in: id)
        return "start or replace a session"
    }

    private mutating func send(
        as participant: SimulatedParticipant,
        in session: RoomSession
    ) -> String {
        var sizes: [Int] = (0..<draw.pick([1, 1, 1, 6])).map { _ in Int(draw.next() % 300) }
        if draw.happens(0.05) { sizes[0] = Int(draw.next() % 40_000) }
        if draw.happens(0.1), let size = records.largeSizes.popLast() {
            sizes[0] = size
            allowTransfer(of: size, in: session)
        }
        participant.send(sizes: sizes, among: session.participants, using: &draw)
        return "messages up to \(records.lastNumber), the first with \(sizes[0]) bytes"
    }

    private func cancelSend() -> String {
        for (request, call) in calls.pending.sorted(by: { $0.key > $1.key }) {
            guard case .send(let numbers, _) = call else { continue }
            calls.commands.append(.messaging(.cancel(request)))
            return "cancel message \(numbers[0])"
        }
        return "nothing to cancel"
    }

    private mutating func useJournal(of session: RoomSession) -> String {
        if !session.journal.isEmpty, draw.happens(0.8) {
            let entry: JournalEntry = draw.pick(session.journal).entry
            if draw.happens(0.1) {
                let both: [AttachmentID] = [entry.id, draw.pick(session.journal).entry.id]
                calls.submit(
                    draw.happens(0.5) ? .removeAttachment(entry.id) : .removeAttachments(both),
                    in: session.id
                )
                return "remove an attachment"
            }
            calls.start(.load(entry.root)) { .attachment(.load($0, entry.root)) }
            return "load an attachment"
        }
        return addAttachment(to: session)
    }

    /// Queues the commands that add one attachment or two, and returns their description.
    mutating func addAttachment(to session: RoomSession) -> String {
        let number: UInt64 = records.takeNumber()
        let size: Int = draw.pick([1, 1, 1, 70_000]) + Int(number)
        guard let (content, tree) = client.contents.create(number, size: size) else { return "" }
        allowTransfer(of: size, in: session)
        calls.commands += [.attachment(.keep(session.id)), .attachment(.pin(content, tree))]
        let entry = JournalEntry(
            id: AttachmentID(words: (1, number)),
            kind: .data,
            size: UInt64(size),
            root: content
        )
        var copy: JournalEntry = entry
        copy.id = AttachmentID(words: (2, number))
        calls.submit(
            draw.happens(0.7) ? .addAttachment(entry) : .addAttachments([entry, copy]),
            in: session.id
        )
        return "add an attachment of \(size) bytes"
    }

    /// Allows for both ends' steps on each datagram, and for one retransmission of it.
    private func allowTransfer(of bytes: Int, in session: RoomSession) {
        records.transferAllowance += 8 * (bytes / 1000) * (session.participants.count - 1)
    }
}
