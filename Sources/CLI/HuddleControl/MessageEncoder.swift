import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// Writes the messages for one connection, each as a line and a payload or many as a batch.
struct MessageEncoder {
    /// The JSON members that name a sender, for each recent one.
    private var senders: [ParticipantID: (name: String, bytes: [UInt8])] = [:]

    /// Returns the response to a call, followed by its payload and a newline.
    mutating func reply(_ message: Message, to tag: RequestTag) -> OutputPiece {
        var bytes: [UInt8] = Array(#"{"ok":true,"#.utf8) + members(naming: message.sender)
        bytes += #","length":\#(message.payload.count)"#.utf8
        bytes += LineEncoder.end(id: tag.id)
        bytes += message.payload
        bytes.append(UInt8(ascii: "\n"))
        return OutputPiece(bytes)
    }

    /// Returns `message` events, each followed by its payload and a newline.
    mutating func events(for messages: [Message], heading: MessageHeading) -> [UInt8] {
        var bytes: [UInt8] = []
        for run in Self.runs(of: messages, heading: heading) {
            let first: Message = run[run.startIndex]
            let start: [UInt8] = start(of: .message, for: first, heading) + #","length":"#.utf8
            let end: [UInt8] = Self.end(for: first)
            for message in run {
                bytes += start
                bytes += String(message.payload.count).utf8
                bytes += end
                bytes += message.payload
                bytes.append(UInt8(ascii: "\n"))
            }
        }
        return bytes
    }

    /// Returns `batch` events, each followed by the number, the sizes and the bytes of its messages.
    mutating func batches(of messages: [Message], heading: MessageHeading) -> [OutputPiece] {
        var pieces: [OutputPiece] = []
        for run in Self.runs(of: messages, heading: heading) {
            let first: Message = run[run.startIndex]
            var writer: ByteWriter = ByteWriter()
            writer.write(start(of: .batch, for: first, heading).raw)
            writer.write(Self.end(for: first).raw)
            writer.write(UInt32(run.count))
            for message in run { writer.write(UInt32(message.payload.count)) }
            for message in run {
                if message.payload.count < OutputQueue.largePieceBytes {
                    writer.write(message.payload.raw)
                } else {
                    pieces.append(OutputPiece(exchange(&writer, with: ByteWriter()).bytes))
                    pieces.append(OutputPiece(message.payload))
                }
            }
            pieces.append(OutputPiece(writer.bytes))
        }
        return pieces.filter { $0.byteCount > 0 }
    }

    /// Divides messages where their events differ in more than the payload.
    private static func runs(
        of messages: [Message],
        heading: MessageHeading
    ) -> [ArraySlice<Message>] {
        var runs: [ArraySlice<Message>] = []
        var rest: ArraySlice<Message> = messages[...]
        while let first = rest.first {
            let others: ArraySlice<Message> = rest.dropFirst().prefix {
                $0.from == first.from && $0.call == 0 && first.call == 0
                    && (!heading.namesChannel || $0.channel == first.channel)
            }
            runs.append(rest[..<others.endIndex])
            rest = rest[others.endIndex...]
        }
        return runs
    }

    private mutating func start(
        of kind: EventKind,
        for message: Message,
        _ heading: MessageHeading
    ) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(256)
        bytes += #"{"event":""#.utf8
        bytes += kind.rawValue.utf8
        bytes += #"","subscription":"#.utf8
        bytes += String(heading.subscription).utf8
        bytes += (heading.isAwaited ? #","isAwaited":true,"# : ",").utf8
        if heading.namesChannel { bytes += #""channel":\#(JSON.string(message.channel)),"#.utf8 }
        bytes += members(naming: message.sender)
        return bytes
    }

    private static func end(for message: Message) -> [UInt8] {
        Array((message.call == 0 ? "}\n" : #","call":\#(message.call)}\#n"#).utf8)
    }

    private mutating func members(naming sender: Participant) -> [UInt8] {
        if let known = senders[sender.participantID], known.name == sender.name {
            return known.bytes
        }
        let members: JSON = [
            "from": .string(sender.name.isEmpty ? sender.node.shortFingerprint : sender.name),
            "fingerprint": .string(sender.node.fingerprint),
        ]
        let bytes: [UInt8] = Array(members.encoded.dropFirst().dropLast())
        if senders.count >= Limits.members { senders = [:] }
        senders[sender.participantID] = (sender.name, bytes)
        return bytes
    }
}
