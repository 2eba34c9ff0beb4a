import Huddle
import MeshCrypto
import MeshWire

/// Writes a daemon's output for one connection: the tag first, the body sorted by key, and `id` last.
struct LineEncoder {
    /// The members of a `message` event that name its sender, for each recent one.
    private var senders: [ParticipantID: (name: String, bytes: [UInt8])] = [:]

    static func response(_ body: ClientOutput.Body?, to tag: RequestTag) -> String {
        var members: [JSON.Member] = body.flatMap { JSON(encoding: $0).members } ?? []
        if !tag.warnings.isEmpty {
            let own: [JSON] = JSON.object(members)["warnings"]?.elements ?? []
            members.removeAll { $0.key == "warnings" }
            members.append(JSON.Member("warnings", .array(own + tag.warnings.map(JSON.string))))
        }
        let text: String = line(JSON.Member("ok", true), members, id: tag.id)
        guard body is PeerList else { return text }
        // A whole number has lost its fraction, and clients in some languages would read an integer.
        return text.replacing(/(?:Milliseconds|Percent)":\d+(?=[,}])/) { "\($0.output).0" }
    }

    static func failure(_ failure: ControlFailure, id: JSON? = .none) -> String {
        line(JSON.Member("error", JSON(encoding: failure)), [], id: id)
    }

    static func event(_ kind: EventKind, _ body: ClientOutput.Body) -> String {
        line(
            JSON.Member("event", .string(kind.rawValue)),
            JSON(encoding: body).members ?? [],
            id: .none
        )
    }

    /// Returns `message` events, each followed by its payload and a newline.
    mutating func events(for messages: [Message], subscription: Int, areAwaited: Bool) -> [UInt8] {
        let head: String =
            #"{"event":"message","subscription":\#(subscription),"#
            + (areAwaited ? #""isAwaited":true,"# : "")
        var bytes: [UInt8] = []
        var last: (sender: ParticipantID, prefix: [UInt8])?
        for message in messages {
            if last?.sender != message.from {
                last = (message.from, Array(head.utf8) + members(naming: message.sender))
            }
            bytes += last?.prefix ?? []
            bytes += Array("\(message.payload.count)}\n".utf8)
            bytes += message.payload
            bytes.append(UInt8(ascii: "\n"))
        }
        return bytes
    }

    private mutating func members(naming sender: Participant) -> [UInt8] {
        if let known = senders[sender.participantID], known.name == sender.name {
            return known.bytes
        }
        let members: JSON = [
            "from": .string(sender.name.isEmpty ? sender.node.shortFingerprint : sender.name),
            "fingerprint": .string(sender.node.fingerprint),
        ]
        let bytes: [UInt8] =
            Array(members.description.utf8.dropFirst().dropLast()) + #","length":"#.utf8
        if senders.count >= Limits.members { senders = [:] }
        senders[sender.participantID] = (sender.name, bytes)
        return bytes
    }

    private static func line(_ tag: JSON.Member, _ body: [JSON.Member], id: JSON?) -> String {
        JSON.object([tag] + body + (id.map { [JSON.Member("id", $0)] } ?? [])).description
    }
}
