import MeshConsensus
import MeshSession
import MeshTimeline
import MeshWire
import TestSupport
import Testing

@Suite("Commands and results in bytes") struct CodingTests {
    static let position = Position(epoch: Epoch(counter: 3, proposer: 9), index: 44)
    static let participant = ParticipantID(Array(1...16)) ?? .zero

    static let rights: SessionOptions = {
        var options = SessionOptions()
        (options.mayEnd, options.mayReplace) = (.initiator, .lead)
        (options.mayKick, options.mayLock) = (.everyone, .initiator)
        options.attachmentLimit = 64 << 30
        return options
    }()

    static let commands: [RoomCommand] =
        [
            .setProfile(name: "Åsa 🎬"),
            .startSession(
                SessionBlueprint(
                    activity: .chess,
                    lifetime: .endsWhenInitiatorLeaves,
                    leadMode: .switchable,
                    options: SessionOptions(capacity: 4, isLocked: true, control: .leadOnly),
                    slot: "activity",
                    expected: Bench.other
                )
            ),
            .setActivity(
                Activity(identifier: "x", payload: Array(repeating: 5, count: 300), metadata: [9])
            ),
            .endSession(isExpiry: false), .endSession(isExpiry: true),
            .join(nonce: 0x0102_0304_0506_0708), .leave,
            .expire(participant), .setOptions(SessionOptions(capacity: 64)), .setOptions(rights),
            .remove(participant, isBan: true, note: "bye"), .giveLead(to: participant), .takeLead,
            .setLeadMode(.none), .requestState, .put(key: "k", value: []),
            .compareAndSet(key: "k", expected: .absent, value: [1]),
            .compareAndSet(key: "k", expected: .version(position), value: [1]),
            .compareAndSet(key: "k", expected: .version(position, ordinal: 31), value: [1]),
            .compareAndSet(key: "k", expected: .value([7, 8]), value: [1]),
            .delete(key: "k", expected: .anything), .add(key: "k", amount: .min),
            .insert(key: "k", element: [1]), .withdraw(key: "k", element: []),
            .edit([ValueEdit(key: "k", value: [1]), ValueEdit(key: "old", value: nil)]),
            .append(LogDraft(number: 7, payload: [1, 2])),
            .append(
                LogDraft(
                    number: .max,
                    answers: MoveID(participant: participant, number: 9),
                    payload: Array(repeating: 3, count: 400)
                )
            ),
            .refuseMove(MoveID(participant: participant, number: 3), note: "not your turn"),
            .addAttachment(JournalTests.entry(7, metadata: 20)),
            .removeAttachment(JournalTests.entry(7).id),
            .addAttachments([JournalTests.entry(8), JournalTests.entry(9, metadata: 20)]),
            .removeAttachments([JournalTests.entry(8).id, JournalTests.entry(9).id]),
            .putEphemeral(key: "k", expected: .version(position), value: [1]),
            .removeEphemeral(owner: participant, key: "k"), .requestLock(name: "k", number: .max),
            .releaseLock(number: 7), .expireLocks(absentSince: position),
            .acceptMove(
                LogDraft(number: 1, payload: [2]),
                DecisionBasis(.start, allowsAppends: false)
            ),
            .rejectMove(
                MoveID(participant: participant, number: 3),
                note: "no",
                DecisionBasis(.start, allowsAppends: true)
            ),
            .declineHosting,
            .acknowledgeConflicts([
                ConflictReceipt(Conflict.ID(Bench.session, .machine, "k"), lostCount: 2)
            ]),
            .listUndoneCommands([ValueEdit(key: "7-1", value: [1])]),
            .setPolicy(.majority(survivor: .seconds(5)), isChange: true),
            .appendCommands(CommandBatch(writer: 7, previous: 9, payloads: [[], [1]])),
            .importValues(3, .begin(isReplacing: true)),
            .importValues(3, .part(0, [ValueEdit(key: "k", value: [1])])),
            .importValues(3, .commit(parts: 1)), .importValues(3, .cancel),
            .saveSnapshot(
                MachineSnapshot(name: "m", version: 2, mark: .start, bytes: [1]),
                replacing: position
            ),
            .acknowledgeConflict(.value, key: "k"), .acknowledgeConflict(.ending, key: ""),
        ] + playback.map { .playback(PlaybackTests.operation($0, at: 5)) }

    /// Each intent with its optional parts and without.
    static let playback: [PlaybackOperation.Intent] = {
        let card = ItemCard(title: "Åsa 🎬", duration: 9, byteCount: 1 << 40)
        let item = PlaybackTests.item
        var rules = PlaybackRules()
        rules.leadOnly = [.item, .playPause]
        rules.waits = [.init(.stallRecovery, participantLimit: 4, milliseconds: 10_000)]
        let stall = PlaybackSuspension(
            token: .max,
            reason: .stallRecovery,
            expectedEnd: PlaybackTests.instant(7)
        )
        return [
            .item(item, card: card, entry: 7, startAt: 3, isForAll: true),
            .item(item, card: ItemCard(), entry: nil, startAt: 0, isForAll: false),
            .play(rate: 2_000_000, firstFrame: 40_000_000, isImmediate: true),
            .play(rate: nil, firstFrame: 0, isImmediate: false),
            .pause(itemTime: 1 << 60, snaps: true),
            .seek(itemTime: 0, firstFrame: 1, isImmediate: true), .rate(62_500),
            .ready(revision: position), .suspend(stall),
            .suspend(PlaybackSuspension(token: 0, reason: .playingInterstitial)),
            .resume(token: 1, proposing: 8), .resume(token: 1, proposing: nil),
            .go(revision: position), .release(revision: position), .rules(rules),
            .enqueue([PlaylistEntry(id: 3, item: item, card: card)], after: 2),
            .enqueue([PlaylistEntry(id: 3, item: item)], after: nil), .dequeue(3),
            .ended(revision: position),
        ]
    }()

    static let results: [CommandResult] = [
        .done, .joined(participant, number: 9), .stored(version: position),
        .counted(-5, version: position), .refused(.malformed), .refused(.invalid),
        .refused(.tooLarge(limit: 16_384)),
        .refused(.full(.state, limit: 8_000_000)), .refused(.notMember),
        .refused(.noSuchSession), .refused(.sessionExists), .refused(.notJoined),
        .refused(.alreadyJoined(participant)), .refused(.locked), .refused(.banned),
        .refused(.noSuchParticipant(participant)), .refused(.participantAway(participant)),
        .refused(.notExpired), .refused(.notLead(holder: participant)),
        .refused(.notLead(holder: nil)), .refused(.notLeader), .refused(.noLead),
        .refused(.versionMismatch(current: position)), .refused(.versionMismatch(current: nil)),
        .refused(.versionMismatch(current: position, ordinal: 31)),
        .refused(.wrongKind), .refused(.outOfRange), .refused(.noSuchConflict),
        .refused(.notInitiator), .refused(.noSuchAttachment),
        .refused(.moveDecided), .appended(index: 1 << 40, version: position),
        .refused(.full(.ownAttachments, limit: 512)), .refused(.tooLarge(limit: 64 << 30)),
        .merged(Bench.other),
    ]

    @Test("every command survives its bytes, and every cut of them is refused", arguments: commands)
    func commandRoundTrip(command: RoomCommand) throws {
        let payload = command.payload
        #expect(try RoomCommand(type: command.type.rawValue, payload: payload) == command)
        for count in 0..<payload.count {
            #expect(throws: RoomCommandError.self) {
                try RoomCommand(type: command.type.rawValue, payload: Array(payload.prefix(count)))
            }
        }
        #expect(throws: RoomCommandError.malformed(.trailing(at: payload.count))) {
            try RoomCommand(type: command.type.rawValue, payload: payload + [0])
        }
    }

    @Test("every result survives its bytes, and every cut of them is refused", arguments: results)
    func resultRoundTrip(result: CommandResult) throws {
        let bytes = result.encoded
        #expect(try CommandResult(decoding: bytes) == result)
        for count in 0..<bytes.count {
            #expect(throws: WireError.self) {
                try CommandResult(decoding: Array(bytes.prefix(count)))
            }
        }
    }

    @Test("the numbers of the commands are those of the table — 30-consensus §12") func numbers() {
        let numbers = CommandType.allCases.map(\.rawValue)
        #expect(
            numbers == [0x01] + Array(0x10...0x1b) + Array(0x20...0x2d)
                + [
                    0x30, 0x31, 0x32, 0x33, 0x38, 0x40, 0x101, 0x102, 0x103, 0x104, 0x105, 0x106,
                    0x107, 0x408, 0x409,
                ]
        )
        #expect(Set(Self.commands.map(\.type)) == Set(CommandType.allCases))
    }

    @Test(
        "numbers of commands not built yet are unknown, not malformed",
        arguments: [
            0x00, 0x02, 0x03, 0x2e, 0x34, 0x39, 0xffff,
        ] as [UInt16]
    )
    func reserved(type: UInt16) {
        #expect(throws: RoomCommandError.unknownType(type)) {
            try RoomCommand(type: type, payload: [])
        }
    }

    @Test("what decodes encodes to the same bytes, whatever 20,000 mutations made of it")
    func mutations() throws {
        var generator = SeededGenerator(seed: 0x5e55)
        var decoded = 0
        for _ in 0..<20_000 {
            let command = Self.commands.randomElement(using: &generator) ?? .join(nonce: 0)
            var payload = command.payload
            mutate(&payload, using: &generator)
            let type =
                generator.happens(0.2)
                ? UInt16.random(in: 0...0x42, using: &generator) : command.type.rawValue
            guard let again = try? RoomCommand(type: type, payload: payload) else { continue }
            decoded += 1
            #expect(again.payload == payload)
            #expect(again.type.rawValue == type)
        }
        #expect(decoded > 1000, "enough survive for the property to mean something: \(decoded)")
    }
}
