import MeshMessaging
import MeshTransport
import MeshWire

/// What a publisher and a subscriber's node exchange, on the channel that they share with consensus.
enum InterestMessage: Equatable {
    struct Update: Equatable {
        struct Change: Equatable {
            let interest: Interest
            let isPresent: Bool
        }

        /// Grows with each update of the sender's process.
        let serial: UInt64
        /// Whether the receiver begins with an empty set.
        let isReset: Bool
        /// The last query, if the set is complete after these changes; otherwise zero.
        let confirmed: UInt64
        let changes: [Change]
    }

    struct Backlog: Equatable {
        let request: RequestID
        /// The publisher's newest batch when it was first polled.
        let serial: UInt64
        /// Whether the batches up to that one have arrived or failed.
        let isFlushed: Bool
    }

    /// The lowest first byte of these messages, which is above those of the roster.
    static let firstType: UInt8 = 0xf8
    /// The most changes in an update, which keeps it below 64 KiB.
    static let changeLimit: Int = 240
    /// After this time, a message without an answer is sent again.
    static let retryInterval: Duration = .seconds(5)

    /// Asks for a confirmation that the set is current, for the set if the sender has none, and for later changes.
    case query(UInt64, lacksSet: Bool)
    case update(Update)
    case acknowledgment(serial: UInt64)
    /// Asks for a ``Backlog``, of the batches up to a serial number or, if that is zero, up to now.
    case poll(RequestID, Interest, serial: UInt64)
    case backlog(Backlog)

    init(decoding bytes: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes.raw)
        let type: UInt8 = try reader.read()
        let number: UInt64 = try reader.readVariable()
        switch type {
        case Self.firstType: self = .query(number, lacksSet: try reader.readFlag())
        case Self.firstType + 1:
            let isReset: Bool = try reader.readFlag()
            let confirmed: UInt64 = try reader.readVariable()
            var changes: [Update.Change] = []
            for _ in 0..<(try reader.readCount(limit: Self.changeLimit)) {
                let interest: Interest = try Interest(from: &reader)
                changes.append(Update.Change(interest: interest, isPresent: try reader.readFlag()))
            }
            self = .update(
                Update(serial: number, isReset: isReset, confirmed: confirmed, changes: changes)
            )
        case Self.firstType + 2: self = .acknowledgment(serial: number)
        case Self.firstType + 3:
            self = .poll(number, try Interest(from: &reader), serial: try reader.readVariable())
        case Self.firstType + 4:
            self = .backlog(
                Backlog(
                    request: number,
                    serial: try reader.readVariable(),
                    isFlushed: try reader.readFlag()
                )
            )
        default: throw .unknownType(type, at: 0)
        }
        try reader.finish()
    }

    var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        switch self {
        case .query(let number, let lacksSet):
            writer.write(Self.firstType)
            writer.writeVariable(number)
            writer.write(flag: lacksSet)
        case .update(let update):
            writer.write(Self.firstType + 1)
            writer.writeVariable(update.serial)
            writer.write(flag: update.isReset)
            writer.writeVariable(update.confirmed)
            writer.writeCount(update.changes.count)
            for change in update.changes {
                change.interest.write(to: &writer)
                writer.write(flag: change.isPresent)
            }
        case .acknowledgment(let serial):
            writer.write(Self.firstType + 2)
            writer.writeVariable(serial)
        case .poll(let request, let interest, let serial):
            writer.write(Self.firstType + 3)
            writer.writeVariable(request)
            interest.write(to: &writer)
            writer.writeVariable(serial)
        case .backlog(let backlog):
            writer.write(Self.firstType + 4)
            writer.writeVariable(backlog.request)
            writer.writeVariable(backlog.serial)
            writer.write(flag: backlog.isFlushed)
        }
        return writer.bytes
    }
}

extension Interest {
    fileprivate init(from reader: inout ByteReader) throws(WireError) {
        self.init(
            session: try reader.read(),
            name: try reader.readBlob(limit: Channel.nameLimit),
            isPrefix: try reader.readFlag()
        )
    }

    fileprivate func write(to writer: inout ByteWriter) {
        writer.write(session)
        writer.writeBlob(name)
        writer.write(flag: isPrefix)
    }
}
