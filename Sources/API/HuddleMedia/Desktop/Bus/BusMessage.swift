package import MeshNet

/// A message on a bus ("D-Bus Specification", Message Protocol): a call, its answer, or a signal to many.
package struct BusMessage: Sendable {
    /// What it is for.
    package enum Kind: UInt8, Sendable {
        case call = 1
        case reply = 2
        case error = 3
        case signal = 4
    }

    /// A place on the bus that calls go to: who has it, which of its objects, and which of that one's interfaces.
    package struct Target: Hashable, Sendable {
        package var name: String
        package var path: String
        package var interface: String

        package init(name: String, path: String, interface: String) {
            self.name = name
            self.path = path
            self.interface = interface
        }

        /// The bus itself.
        package static let bus = Target(
            name: "org.freedesktop.DBus",
            path: "/org/freedesktop/DBus",
            interface: "org.freedesktop.DBus"
        )
    }

    package var kind: Kind
    /// Whether a caller wants to hear what came of it.
    package var wantsReply = true
    /// Its number, by which an answer names it; given by the connection that sends it.
    package internal(set) var serial: UInt32 = 0
    package var path: String?
    package var interface: String?
    package var member: String?
    package var errorName: String?
    /// The number of the call that this answers.
    package var replySerial: UInt32?
    package var destination: String?
    /// Who sent it, in the bus's own words.
    package internal(set) var sender: String?
    package var body: [BusValue]
    /// What ``BusValue/descriptor(_:)`` in the body refers to; sent is the first alone.
    package var descriptors: [PassedDescriptor] = []

    /// The descriptor that the first value of the body is, if it is one.
    package var passed: PassedDescriptor? {
        guard case .descriptor(let index)? = body.first, index < descriptors.count else {
            return nil
        }
        return descriptors[Int(index)]
    }

    private init(_ kind: Kind, _ body: [BusValue]) {
        self.kind = kind
        self.body = body
    }

    /// Calls a method.
    package static func call(
        _ target: Target,
        _ member: String,
        _ body: [BusValue] = []
    ) -> BusMessage {
        var message = BusMessage(.call, body)
        message.destination = target.name
        (message.path, message.interface, message.member) = (target.path, target.interface, member)
        return message
    }

    /// Tells whoever listens.
    package static func signal(
        path: String,
        interface: String,
        _ member: String,
        _ body: [BusValue]
    ) -> BusMessage {
        var message = BusMessage(.signal, body)
        message.wantsReply = false
        (message.path, message.interface, message.member) = (path, interface, member)
        return message
    }

    /// Answers this call.
    package func reply(_ body: [BusValue] = []) -> BusMessage {
        answer(.reply, body)
    }

    /// Refuses this call, by one of the errors that every bus knows, as in `UnknownMethod`.
    package func refusal(_ error: String, _ words: String) -> BusMessage {
        var message = answer(.error, [.string(words)])
        message.errorName = "org.freedesktop.DBus.Error." + error
        return message
    }

    private func answer(_ kind: Kind, _ body: [BusValue]) -> BusMessage {
        var message = BusMessage(kind, body)
        message.wantsReply = false
        (message.destination, message.replySerial) = (sender, serial)
        return message
    }
}

// MARK: Layout

extension BusMessage {
    /// The most bytes of a message that is read; the few that concern us have hundreds.
    package static let byteLimit = 1 << 18

    private static let headTypes = "yyyyuua(yv)"
    private static let version: UInt8 = 1
    private static let noReplyFlag: UInt8 = 1

    /// The message as bytes, numbered.
    package func encoded(serial: UInt32) -> [UInt8] {
        var content = BusWriter()
        for value in body { content.write(value) }
        var fields: [BusValue] = []
        func add(_ code: UInt8, _ value: BusValue?) {
            guard let value else { return }
            fields.append(.structure([.byte(code), .variant(value)]))
        }
        add(1, path.map(BusValue.path))
        add(2, interface.map(BusValue.string))
        add(3, member.map(BusValue.string))
        add(4, errorName.map(BusValue.string))
        add(5, replySerial.map(BusValue.uint32))
        add(6, destination.map(BusValue.string))
        if !body.isEmpty { add(8, .signature(body.map(\.signature).joined())) }
        if !descriptors.isEmpty { add(9, .uint32(1)) }
        var writer = BusWriter()
        writer.write(.byte(UInt8(ascii: "l")))
        writer.write(.byte(kind.rawValue))
        writer.write(.byte(wantsReply ? 0 : Self.noReplyFlag))
        writer.write(.byte(Self.version))
        writer.write(.uint32(UInt32(content.bytes.count)))
        writer.write(.uint32(serial))
        writer.write(.array(of: "(yv)", fields))
        writer.align(8)
        writer.append(content.bytes)
        return writer.bytes
    }

    /// How many bytes the message has that begins here; `nil` until its first 16 are there.
    static func byteCount(_ bytes: ArraySlice<UInt8>) throws(BusReader.Malformed) -> Int? {
        let head = Array(bytes.prefix(16))
        guard head.count == 16 else { return nil }
        var reader = BusReader(head, isBigEndian: try isBigEndian(head))
        let values = try reader.values(of: "yyyyuuu")
        guard head[3] == version, let content = values[4].code, let fields = values[6].code else {
            throw BusReader.Malformed()
        }
        let count = 16 + (Int(fields) + 7) / 8 * 8 + Int(content)
        guard count <= byteLimit else { throw BusReader.Malformed() }
        return count
    }

    /// Reads a whole message, which takes its descriptors from those that have come.
    init(_ bytes: [UInt8], passed: inout [PassedDescriptor]) throws(BusReader.Malformed) {
        var reader = BusReader(bytes, isBigEndian: try Self.isBigEndian(bytes))
        let head = try reader.values(of: Self.headTypes)
        guard case .byte(let number) = head[1], let kind = Kind(rawValue: number),
            case .byte(let flags) = head[2], let serial = head[5].code,
            case .array(_, let fields) = head[6]
        else { throw BusReader.Malformed() }
        self.init(kind, [])
        wantsReply = kind == .call && flags & Self.noReplyFlag == 0
        self.serial = serial
        var types = ""
        for case .structure(let field) in fields {
            guard case .byte(let code) = field[0], case .variant(let value) = field[1] else {
                continue
            }
            switch (code, value) {
            case (1, .path(let text)): path = text
            case (2, .string(let text)): interface = text
            case (3, .string(let text)): member = text
            case (4, .string(let text)): errorName = text
            case (5, .uint32(let serial)): replySerial = serial
            case (6, .string(let text)): destination = text
            case (7, .string(let text)): sender = text
            case (8, .signature(let text)): types = text
            case (9, .uint32(let count)):
                let count = min(Int(count), passed.count)
                descriptors = Array(passed.prefix(count))
                passed.removeFirst(count)
            // Fields of later versions are to be ignored.
            default: break
            }
        }
        try reader.align(8)
        body = try reader.values(of: types)
        guard reader.isAtEnd else { throw BusReader.Malformed() }
    }

    private static func isBigEndian(_ bytes: [UInt8]) throws(BusReader.Malformed) -> Bool {
        switch bytes.first {
        case UInt8(ascii: "l"): false
        case UInt8(ascii: "B"): true
        default: throw BusReader.Malformed()
        }
    }
}
