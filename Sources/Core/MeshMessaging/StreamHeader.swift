package import MeshTransport
package import MeshWire

/// A named message flow within a session.
package struct Channel: Hashable, Sendable {
    /// Each kind has its own namespace, so applications can use any name.
    package enum Kind: UInt8, Sendable {
        case application, messenger, latest, notice, move, state, reunion
    }

    package static let nameLimit: Int = Limits.channelNameBytes - SessionID.byteCount

    package var name: String
    package var kind: Kind
    package var lane: Lane

    package init(_ name: String = "", kind: Kind = .application, lane: Lane = .reliable) {
        self.name = name
        self.kind = kind
        self.lane = lane
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        guard let kind = Kind(rawValue: try reader.read()),
            let lane = Lane(rawValue: try reader.read())
        else { throw .invalid(at: reader.offset) }
        self.init(try reader.readString(limit: Self.nameLimit), kind: kind, lane: lane)
    }

    /// Whether the application reads the channel, as opposed to a session protocol.
    var isForApplication: Bool { kind == .application || kind == .messenger }
}

/// The scheduling class of a reliable message.
package enum Priority: UInt8, Sendable, CaseIterable {
    case high, normal, low
}

/// The scope of message ordering: one sender, channel and priority.
package struct Flow: Hashable, Sendable {
    package var source: ParticipantID
    package var channel: Channel
    package var priority: Priority

    package init(source: ParticipantID, channel: Channel, priority: Priority) {
        self.source = source
        self.channel = channel
        self.priority = priority
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        source = try reader.read()
        guard let priority = Priority(rawValue: try reader.read()) else {
            throw .invalid(at: reader.offset)
        }
        self.priority = priority
        channel = try Channel(reading: &reader)
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(source)
        writer.write([priority.rawValue, channel.kind.rawValue, channel.lane.rawValue])
        writer.writeString(channel.name)
    }

    var trafficClass: TrafficClass {
        switch (channel.lane, priority) {
        case (.fast, _): .fast
        case (_, .high): .high
        case (_, .normal): .normal
        case (_, .low): .low
        }
    }
}

/// Identifies a stream, which carries one flow to one recipient.
///
/// Each stream has its own transport channel, and the header is that channel's name.
package struct StreamHeader: Hashable, Sendable {
    package var session: SessionID
    package var target: ParticipantID
    package var flow: Flow

    package init(session: SessionID, target: ParticipantID, flow: Flow) {
        self.session = session
        self.target = target
        self.flow = flow
    }

    package init(decoding bytes: [UInt8]) throws(WireError) {
        var reader = ByteReader(bytes.raw)
        session = try reader.read()
        target = try reader.read()
        flow = try Flow(reading: &reader)
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(session)
        writer.write(target)
        flow.encode(into: &writer)
        return writer.bytes
    }
}
