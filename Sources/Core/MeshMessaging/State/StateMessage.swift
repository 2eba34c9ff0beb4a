package import MeshSession
package import MeshWire

/// A snapshot, or the reason why there is none.
package enum StateContent: Hashable, Sendable {
    package enum Absence: UInt8, Sendable {
        case noProvider = 1
        case tooLate, tooLarge, nobodyElse, unanswered
    }

    case bytes([UInt8])
    case absent(Absence)

    package static let byteLimit: Int = (16 << 20) - (4 << 10)
}

/// The result of a state request.
package struct StateAnswer: Sendable {
    package let content: StateContent
    package var provider: Participant?
    /// The participants whose messages may be missing or repeated.
    package var incomplete: [Participant] = []
}

/// A message of the state transfer protocol.
package struct StateMessage: Hashable, Sendable {
    package enum Body: Hashable, Sendable {
        /// To the provider: it has admitted everything that was sent before the request.
        case flushed
        /// To the requester: the provider is still working.
        case keepAlive
        /// To the requester, before `answer`.
        case cut(StateCut)
        case answer(StateContent, incomplete: [ParticipantID])
    }

    /// The log position of the request.
    package let position: Position
    package let body: Body

    package init(_ position: Position, _ body: Body) {
        self.position = position
        self.body = body
    }

    package init(decoding bytes: [UInt8]) throws(WireError) {
        var reader = ByteReader(bytes.raw)
        position = try reader.readPosition()
        switch try reader.read(UInt8.self) {
        case 0: body = .flushed
        case 1: body = .keepAlive
        case 2: body = .cut(try StateCut(reading: &reader))
        case 3:
            var incomplete: [ParticipantID] = []
            for _ in 0..<(try reader.readCount(limit: Limits.participants)) {
                incomplete.append(try reader.read())
            }
            let code: UInt8 = try reader.read()
            if let absence = StateContent.Absence(rawValue: code) {
                body = .answer(.absent(absence), incomplete: incomplete)
            } else {
                guard code == 0 else { throw .invalid(at: reader.offset) }
                body = .answer(
                    .bytes(try reader.readBlob(limit: StateContent.byteLimit)),
                    incomplete: incomplete
                )
            }
        case let kind: throw .unknownType(kind, at: reader.offset)
        }
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(position)
        switch body {
        case .flushed: writer.write(UInt8(0))
        case .keepAlive: writer.write(UInt8(1))
        case .cut(let cut):
            writer.write(UInt8(2))
            cut.encode(into: &writer)
        case .answer(let content, let incomplete):
            writer.write(UInt8(3))
            writer.writeCount(incomplete.count)
            for participant in incomplete { writer.write(participant) }
            switch content {
            case .absent(let absence): writer.write(absence.rawValue)
            case .bytes(let bytes):
                writer.write(UInt8(0))
                writer.writeBlob(bytes)
            }
        }
        return writer.bytes
    }
}
