import MeshSession
import MeshTransport
import MeshWire

/// The newest value that each participant has published under each name.
package final class LatestValues {
    /// A value with its number in the sender's flow, which orders it across transport channels.
    struct Version {
        let bytes: [UInt8]
        let sequence: UInt64
    }

    package static let nameLimit: Int = 256
    package static let nameBytes: Int = 64
    package static let valueBytes: Int = 8192

    private let port: SessionPort
    private var own: [String: [UInt8]] = [:]
    private var others: [ParticipantID: [String: Version]] = [:]

    init(_ port: SessionPort) { self.port = port }

    func value(_ name: String, of participant: ParticipantID) -> [UInt8]? {
        others[participant]?[name]?.bytes
    }

    func publish(_ value: [UInt8], name: String, request: RequestID) {
        guard own[name] != nil || own.count < Self.nameLimit else {
            Send.Owner.request(request).refuse(
                .tooManyChannels(limit: Self.nameLimit),
                in: port.context
            )
            return
        }
        own[name] = value
        send(value, name: name, to: .all, request: request)
    }

    /// Sends all local values to a participant that joined or reconnected.
    func resend(to participant: ParticipantID) {
        for (name, value) in own.sorted(by: { $0.key < $1.key }) {
            send(value, name: name, to: .only([participant]), request: nil)
        }
    }

    /// Returns `false` if the value exceeds a limit or its sender has left.
    func receive(_ new: Version, name: String, from sender: Participant) -> Bool {
        let old: Version? = others[sender.id]?[name]
        guard port.contains(sender.id), (1...Self.nameBytes).contains(name.utf8.count),
            new.bytes.count <= Self.valueBytes,
            old != nil || others[sender.id]?.count ?? 0 < Self.nameLimit
        else { return false }
        guard new.sequence >= old?.sequence ?? 0 else { return true }
        others[sender.id, default: [:]][name] = new
        if new.bytes != old?.bytes {
            port.emit(.latest(port.session, sender, name: name, value: new.bytes))
        }
        return true
    }

    func remove(_ participant: Participant) {
        for name in others.removeValue(forKey: participant.id)?.keys.sorted() ?? [] {
            port.emit(.latest(port.session, participant, name: name, value: nil))
        }
    }

    /// Drops the values of those who no longer take part, without events, and returns who they are.
    func removeDeparted() -> [ParticipantID] {
        let departed: [ParticipantID] = others.keys.sorted().filter { !port.contains($0) }
        for id in departed { others[id] = nil }
        return departed
    }

    private func send(
        _ value: [UInt8],
        name: String,
        to recipients: Recipients,
        request: RequestID?
    ) {
        var message = OutboundMessage(
            session: port.session,
            channel: Channel(name, kind: .latest, lane: .fast),
            payloads: [value]
        )
        message.recipients = recipients
        message.key = 1
        message.latest = true
        port.outbox.send(message, for: request.map { .request($0) } ?? .none)
    }
}
