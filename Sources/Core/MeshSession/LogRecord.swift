package import MeshWire

/// One entry of a session's sequence.
package struct LogRecord: Hashable, Sendable {
    /// Its place in the sequence, from 0.
    package let index: UInt64
    /// The entry of the room's log that put it there.
    package let position: Position
    /// The participant that appended it; it may be gone.
    package let author: ParticipantID
    /// What it was appended as.
    package let draft: LogDraft
    /// Set in the log of a state machine, where the draft's number counts the writer's commands.
    package internal(set) var stamp: CommandStamp?

    /// The application's bytes.
    package var payload: [UInt8] { draft.payload }
}

/// An entry that is to be appended.
package struct LogDraft: Hashable, Sendable {
    /// Tells it from others of its author, who draws the number.
    package var number: UInt64
    /// The move that it answers; only the arbiter may.
    package var answers: MoveID?
    /// The application's bytes, at most 16 KiB.
    package var payload: [UInt8]

    package init(number: UInt64, answers: MoveID? = nil, payload: [UInt8]) {
        self.number = number
        self.answers = answers
        self.payload = payload
    }
}

/// What a participant asks the arbiter to decide.
package struct MoveID: Hashable, Sendable {
    /// Who asks.
    package var participant: ParticipantID
    /// Ascending among the moves of a participant, from 1.
    package var number: UInt64

    package init(participant: ParticipantID, number: UInt64) {
        self.participant = participant
        self.number = number
    }
}

extension ByteWriter {
    mutating func write(_ move: MoveID) {
        write(move.participant)
        write(move.number)
    }

    mutating func write(_ draft: LogDraft) {
        write(draft.number)
        write(flag: draft.answers != nil)
        if let move = draft.answers { write(move) }
        writeBlob(draft.payload)
    }

    mutating func write(_ record: LogRecord) {
        write(record.index)
        write(record.position)
        write(record.author)
        write(record.draft)
        record.stamp?.encode(into: &self)
    }
}

extension ByteReader {
    @_lifetime(self: copy self)
    mutating func readMove() throws(WireError) -> MoveID {
        MoveID(participant: try read(), number: try read())
    }

    @_lifetime(self: copy self)
    mutating func readDraft(limit: Int) throws(WireError) -> LogDraft {
        let number: UInt64 = try read()
        let answers = try readFlag() ? try readMove() : nil
        return LogDraft(number: number, answers: answers, payload: try readBlob(limit: limit))
    }

    @_lifetime(self: copy self)
    mutating func readRecord(isStamped: Bool) throws(WireError) -> LogRecord {
        LogRecord(
            index: try read(),
            position: try readPosition(),
            author: try read(),
            draft: try readDraft(limit: Limits.valueBytes),
            stamp: isStamped ? try CommandStamp(reading: &self) : nil
        )
    }
}
