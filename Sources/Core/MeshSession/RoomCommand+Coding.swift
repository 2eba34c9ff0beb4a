// The payloads of the log's commands (`30-consensus.md` §12). Varints and little-endian as
// everywhere; `text` and `blob` are a varint length and bytes; `participant` is 16 bytes.
//
//   0x01 setProfile     profile (see MemberProfile)
//   0x10 startSession   activity · lifetime u8 · leadMode u8 · options 13 · text slot · expected 16
//   0x11 setActivity    activity: text identifier · blob payload · blob metadata
//   0x12 endSession     isExpiry u8
//   0x13 join           nonce u64
//   0x14 leave, 0x19 takeLead, 0x1B requestState   empty
//   0x15 expire         participant
//   0x16 setOptions     options: capacity u8 · isLocked u8 · control u8 · rights u8: two bits
//                       each of mayEnd, mayReplace, mayKick, mayLock from the lowest on
//                       · attachmentLimit u64 · mayRemove u8
//   0x17 remove         participant · isBan u8 · text note
//   0x18 giveLead       participant
//   0x1A setLeadMode    leadMode u8
//   0x20 put            text key · blob value
//   0x21 compareAndSet  text key · expectation · blob value
//   0x22 delete         text key · expectation
//   0x23 add            text key · amount i64
//   0x24 insert, 0x25 withdraw   text key · blob element
//   0x26 edit           list of (text key · present u8 (· blob value))
//   0x27 putEphemeral   as compareAndSet
//   0x29 removeEphemeral    participant · text key
//   0x2B requestLock    text name · number u64
//   0x2C releaseLock    number u64
//   0x2D expireLocks    position 24
//   0x28 append         draft: number u64 · answers u8 (· move) · blob payload
//   0x2A refuseMove     move: participant · number u64 · text note
//   0x30 addAttachment  entry (see JournalEntry), at most 2 KiB
//   0x31 removeAttachment   attachment 16
//   0x32 addAttachments     n · n × entry, n ≤ 32
//   0x33 removeAttachments  n · n × attachment 16, n ≤ 32
//   0x38 playback       operation (see PlaybackOperation+Coding.swift)
//   0x40 acknowledgeConflict   subject u8 · text key
//   0x101 acceptMove, 0x102 rejectMove   as append and refuseMove · mark · allowsAppends u8
//   0x103 declineHosting   empty
//   0x104 appendCommands   writer u64 · previous u64 · n · n × blob, n ≤ 64 · version u32, unless it is 0
//   0x105 saveSnapshot     text name · version u32 · mark · blob · replacing position 24
//   0x106 importValues     number u64 · 0 begin: isReplacing u8 | 1 part: index u32 · as edit
//                          | 2 commit: parts u32 | 3 cancel
//   0x107 setPolicy        policy (see PartitionPolicy) · isChange u8
//   0x408 acknowledgeConflicts   n · n × receipt (see Conflict+Coding.swift), n ≤ 200
//   0x409 listUndoneCommands     as edit
//   mark                count u64 · position 24
//   expectation         0 anything | 1 absent | 2 version: position 24 | 3 value: blob
//                       | 4 version: position 24 · ordinal u8

import MeshConsensus
import MeshTimeline
package import MeshWire

/// Why a type and a payload are no command of this version.
package enum RoomCommandError: Error, Hashable, Sendable {
    /// A type that this version does not know.
    case unknownType(UInt16)
    /// The payload is not what the type demands.
    case malformed(WireError)
}

extension RoomCommand {
    /// The command with this type and payload.
    ///
    /// Throws ``RoomCommandError``. Sizes are bounded by the payload alone; ``validate()`` checks
    /// the limits, so that one place names them.
    package init(type number: UInt16, payload: [UInt8]) throws(RoomCommandError) {
        guard let type = CommandType(rawValue: number) else { throw .unknownType(number) }
        do throws(WireError) {
            let isLarge: Bool =
                type == .edit || type == .saveSnapshot || type == .importValues
                || type == .listUndoneCommands
            guard payload.count <= (isLarge ? Limits.editBytes : Limits.commandBytes) else {
                throw .overLimit(UInt64(payload.count), at: 0)
            }
            self = try Self.read(type, payload)
        } catch {
            throw .malformed(error)
        }
    }

    /// The payload of the command.
    package var payload: [UInt8] {
        var writer = ByteWriter()
        switch self {
        case .setProfile(let profile):
            profile.write(to: &writer)
        case .startSession(let blueprint):
            writer.write(blueprint.activity)
            writer.write(blueprint.lifetime.rawValue)
            writer.write(blueprint.leadMode.rawValue)
            writer.write(blueprint.options)
            writer.writeString(blueprint.slot)
            writer.write(blueprint.expected)
        case .setActivity(let activity):
            writer.write(activity)
        case .endSession(let isExpiry):
            writer.write(flag: isExpiry)
        case .join(let number), .releaseLock(let number):
            writer.write(number)
        case .requestLock(let name, let number):
            writer.writeString(name)
            writer.write(number)
        case .expireLocks(let position):
            writer.write(position)
        case .removeEphemeral(let owner, let key):
            writer.write(owner)
            writer.writeString(key)
        case .appendCommands(let batch):
            batch.encode(into: &writer)
        case .saveSnapshot(let snapshot, let previous):
            snapshot.encode(into: &writer)
            writer.write(previous)
        case .importValues(let number, let step):
            writer.write(number)
            step.encode(into: &writer)
        case .setPolicy(let policy, let isChange):
            policy.encode(into: &writer)
            writer.write(flag: isChange)
        case .acceptMove(let draft, let basis):
            writer.write(draft)
            basis.encode(into: &writer)
        case .rejectMove(let move, let note, let basis):
            writer.write(move)
            writer.writeString(note)
            basis.encode(into: &writer)
        case .leave, .takeLead, .requestState, .declineHosting:
            break
        case .expire(let participant), .giveLead(let participant):
            writer.write(participant)
        case .setOptions(let options):
            writer.write(options)
        case .remove(let participant, let isBan, let note):
            writer.write(participant)
            writer.write(flag: isBan)
            writer.writeString(note)
        case .setLeadMode(let mode):
            writer.write(mode.rawValue)
        case .put(let key, let value):
            writer.writeString(key)
            writer.writeBlob(value)
        case .compareAndSet(let key, let expected, let value),
            .putEphemeral(let key, let expected, let value):
            writer.writeString(key)
            writer.write(expected)
            writer.writeBlob(value)
        case .delete(let key, let expected):
            writer.writeString(key)
            writer.write(expected)
        case .add(let key, let amount):
            writer.writeString(key)
            writer.write(amount)
        case .acknowledgeConflict(let subject, let key):
            writer.write(subject.rawValue)
            writer.writeString(key)
        case .acknowledgeConflicts(let receipts):
            writer.writeCount(receipts.count)
            for receipt in receipts { receipt.write(to: &writer) }
        case .edit(let edits), .listUndoneCommands(let edits):
            writer.writeCount(edits.count)
            for edit in edits { edit.encode(into: &writer) }
        case .append(let draft):
            writer.write(draft)
        case .refuseMove(let move, let note):
            writer.write(move)
            writer.writeString(note)
        case .addAttachment(let entry):
            writer.write(entry)
        case .removeAttachment(let attachment):
            writer.write(attachment)
        case .addAttachments(let entries):
            writer.writeCount(entries.count)
            for entry in entries { writer.write(entry) }
        case .removeAttachments(let ids):
            writer.writeCount(ids.count)
            for id in ids { writer.write(id) }
        case .playback(let operation):
            operation.write(to: &writer)
        case .insert(let key, let element), .withdraw(let key, let element):
            writer.writeString(key)
            writer.writeBlob(element)
        }
        return writer.bytes
    }

    private static func read(
        _ type: CommandType,
        _ payload: [UInt8]
    ) throws(WireError) -> RoomCommand {
        var reader = ByteReader(payload.raw)
        let most = Limits.commandBytes
        let command: RoomCommand
        switch type {
        case .setProfile:
            command = .setProfile(try reader.readProfile(nameLimit: most))
        case .startSession:
            command = .startSession(
                SessionBlueprint(
                    activity: try reader.readActivity(),
                    lifetime: try reader.readCase(),
                    leadMode: try reader.readCase(),
                    options: try reader.readOptions(),
                    slot: try reader.readString(limit: most),
                    expected: try reader.read()
                )
            )
        case .setActivity:
            command = .setActivity(try reader.readActivity())
        case .endSession:
            command = .endSession(isExpiry: try reader.readFlag())
        case .join:
            command = .join(nonce: try reader.read())
        case .leave:
            command = .leave
        case .expire:
            command = .expire(try reader.read())
        case .setOptions:
            command = .setOptions(try reader.readOptions())
        case .remove:
            command = .remove(
                try reader.read(),
                isBan: try reader.readFlag(),
                note: try reader.readString(limit: most)
            )
        case .giveLead:
            command = .giveLead(to: try reader.read())
        case .takeLead:
            command = .takeLead
        case .setLeadMode:
            command = .setLeadMode(try reader.readCase())
        case .requestState:
            command = .requestState
        case .put:
            command = .put(
                key: try reader.readString(limit: most),
                value: try reader.readBlob(limit: most)
            )
        case .compareAndSet:
            command = .compareAndSet(
                key: try reader.readString(limit: most),
                expected: try reader.readExpectation(),
                value: try reader.readBlob(limit: most)
            )
        case .putEphemeral:
            command = .putEphemeral(
                key: try reader.readString(limit: most),
                expected: try reader.readExpectation(),
                value: try reader.readBlob(limit: most)
            )
        case .removeEphemeral:
            command = .removeEphemeral(
                owner: try reader.read(),
                key: try reader.readString(limit: most)
            )
        case .requestLock:
            command = .requestLock(
                name: try reader.readString(limit: most),
                number: try reader.read()
            )
        case .releaseLock:
            command = .releaseLock(number: try reader.read())
        case .expireLocks:
            command = .expireLocks(absentSince: try reader.readPosition())
        case .delete:
            command = .delete(
                key: try reader.readString(limit: most),
                expected: try reader.readExpectation()
            )
        case .add:
            command = .add(key: try reader.readString(limit: most), amount: try reader.read())
        case .insert:
            command = .insert(
                key: try reader.readString(limit: most),
                element: try reader.readBlob(limit: most)
            )
        case .edit:
            command = .edit(try ValueEdit.readList(&reader))
        case .listUndoneCommands:
            command = .listUndoneCommands(try ValueEdit.readList(&reader))
        case .acknowledgeConflicts:
            var receipts: [ConflictReceipt] = []
            for _ in 0..<(try reader.readCount(limit: ConflictReceipt.batchLimit)) {
                receipts.append(try ConflictReceipt(reading: &reader))
            }
            command = .acknowledgeConflicts(receipts)
        case .importValues:
            command = .importValues(try reader.read(), try ImportStep(reading: &reader))
        case .append:
            command = .append(try reader.readDraft(limit: most))
        case .refuseMove:
            command = .refuseMove(try reader.readMove(), note: try reader.readString(limit: most))
        case .appendCommands:
            command = .appendCommands(try CommandBatch(reading: &reader))
        case .saveSnapshot:
            command = .saveSnapshot(
                try MachineSnapshot(reading: &reader),
                replacing: try reader.readPosition()
            )
        case .acceptMove:
            command = .acceptMove(
                try reader.readDraft(limit: most),
                try DecisionBasis(reading: &reader)
            )
        case .rejectMove:
            command = .rejectMove(
                try reader.readMove(),
                note: try reader.readString(limit: most),
                try DecisionBasis(reading: &reader)
            )
        case .setPolicy:
            command = .setPolicy(
                try PartitionPolicy(reading: &reader),
                isChange: try reader.readFlag()
            )
        case .declineHosting:
            command = .declineHosting
        case .addAttachment:
            guard payload.count <= SessionLimits.entryBytes else {
                throw .overLimit(UInt64(payload.count), at: 0)
            }
            command = .addAttachment(try reader.readJournalEntry())
        case .removeAttachment:
            command = .removeAttachment(try reader.read())
        case .addAttachments:
            var entries: [JournalEntry] = []
            for _ in 0..<(try reader.readCount(limit: SessionLimits.journalBatch)) {
                entries.append(try reader.readJournalEntry())
            }
            command = .addAttachments(entries)
        case .removeAttachments:
            var ids: [AttachmentID] = []
            for _ in 0..<(try reader.readCount(limit: SessionLimits.journalBatch)) {
                ids.append(try reader.read())
            }
            command = .removeAttachments(ids)
        case .playback:
            command = .playback(try PlaybackOperation(reading: &reader))
        case .acknowledgeConflict:
            command = .acknowledgeConflict(
                try reader.readCase(),
                key: try reader.readString(limit: most)
            )
        case .withdraw:
            command = .withdraw(
                key: try reader.readString(limit: most),
                element: try reader.readBlob(limit: most)
            )
        }
        try reader.finish()
        return command
    }
}

extension ByteWriter {
    mutating func write(_ activity: Activity) {
        writeString(activity.identifier)
        writeBlob(activity.payload)
        writeBlob(activity.metadata)
    }

    mutating func write(_ options: SessionOptions) {
        write(options.capacity)
        write(flag: options.isLocked)
        write(options.control.rawValue)
        write(
            options.mayEnd.rawValue | options.mayReplace.rawValue << 2
                | options.mayKick.rawValue << 4 | options.mayLock.rawValue << 6
        )
        write(options.attachmentLimit)
        write(options.mayRemove.rawValue)
    }

    mutating func write(_ expectation: Expectation) {
        switch expectation {
        case .anything:
            write(UInt8(0))
        case .absent:
            write(UInt8(1))
        case .version(let position, let ordinal):
            write(UInt8(ordinal == 0 ? 2 : 4))
            write(position)
            if ordinal != 0 { write(ordinal) }
        case .value(let bytes):
            write(UInt8(3))
            writeBlob(bytes)
        }
    }
}

extension ByteReader {
    /// Reads the byte of a case of a closed enumeration.
    @_lifetime(self: copy self)
    mutating func readCase<Value: RawRepresentable<UInt8>>(
        _: Value.Type = Value.self
    ) throws(WireError) -> Value {
        let start = offset
        guard let value = Value(rawValue: try read()) else { throw .invalid(at: start) }
        return value
    }

    @_lifetime(self: copy self)
    mutating func readActivity() throws(WireError) -> Activity {
        Activity(
            identifier: try readString(limit: Limits.commandBytes),
            payload: try readBlob(limit: Limits.commandBytes),
            metadata: try readBlob(limit: Limits.commandBytes)
        )
    }

    @_lifetime(self: copy self)
    mutating func readOptions() throws(WireError) -> SessionOptions {
        var options = SessionOptions(
            capacity: try read(),
            isLocked: try readFlag(),
            control: try readCase()
        )
        let start = offset
        let rights: UInt8 = try read()
        let parts = stride(from: 0, to: 8, by: 2).compactMap { shift in
            SessionRight(rawValue: rights >> UInt8(shift) & 3)
        }
        guard parts.count == 4 else { throw .invalid(at: start) }
        options.mayEnd = parts[0]
        options.mayReplace = parts[1]
        options.mayKick = parts[2]
        options.mayLock = parts[3]
        options.attachmentLimit = try read()
        options.mayRemove = try readCase()
        return options
    }

    @_lifetime(self: copy self)
    mutating func readExpectation() throws(WireError) -> Expectation {
        let start = offset
        switch try read(UInt8.self) {
        case 0: return .anything
        case 1: return .absent
        case 2: return .version(try readPosition())
        case 3: return .value(try readBlob(limit: Limits.commandBytes))
        case 4: return try .version(readPosition(), ordinal: read())
        default: throw .invalid(at: start)
        }
    }
}
