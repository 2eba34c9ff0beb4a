package import Huddle
import MeshWire

/// The names of the browser guests that each node acts for, published in the chat's session.
package struct GuestList: Sendable {
    package static let limit: Int = 32
    package static let nameBytes: Int = 64
    /// Follows the host's name in that of the node that acts for its guests.
    package static let gatewaySuffix: String = "-web"

    private let latest: Latest

    package init(in chat: Session) { latest = chat.latest("guests") }

    func publish(_ names: [String]) async throws {
        try await latest.set(Array(names.joined(separator: "\n").utf8))
    }

    /// The guests of another node.
    func names(at node: NodeID) async -> [String] {
        Self.decode(await latest.all.last { $0.participant.node == node }?.value)
    }

    /// Reports each guest who joins or leaves, until the session ends.
    package func follow(_ report: (_ guest: String, _ hasJoined: Bool) -> Void) async {
        var known: [ParticipantID: [String]] = [:]
        for await change in await latest.changes() {
            let id: ParticipantID = change.participant.participantID
            let (old, new): ([String], [String]) = (known[id] ?? [], Self.decode(change.value))
            known[id] = new.isEmpty ? nil : new
            Self.compare(old, new, via: change.participant.description, report)
        }
    }

    static func compare(
        _ old: [String],
        _ new: [String],
        via node: String,
        _ report: (String, Bool) -> Void
    ) {
        for name in old + new where old.contains(name) != new.contains(name) {
            report(label(name, via: node), new.contains(name))
        }
    }

    /// Always marks the guest and names the host, so that a guest cannot pose as a member.
    package static func label(_ guest: String, via node: String) -> String {
        "\(SafeText.clean(guest, toBytes: nameBytes)) (guest of \(host(of: node)))"
    }

    /// The person behind a node's name.
    package static func host(of node: String) -> String {
        node.hasSuffix(gatewaySuffix) ? String(node.dropLast(gatewaySuffix.count)) : node
    }

    private static func decode(_ value: [UInt8]?) -> [String] {
        (value ?? []).split(separator: 0x0a).prefix(limit).map {
            SafeText.clean(String(decoding: $0, as: UTF8.self), toBytes: nameBytes)
        }
    }
}

/// A chat message: its text, after the author's name and 0xFF if a guest wrote it.
///
/// UTF-8 has no 0xFF.
package struct ChatLine: Sendable {
    package static let payloadLimit: Int = GuestList.nameBytes + 1 + 8192

    package let text: String
    let guest: String?

    init(text: String, guest: String?) {
        (self.text, self.guest) = (
            text, guest.map { SafeText.clean($0, toBytes: GuestList.nameBytes) }
        )
    }

    package init(payload: ArraySlice<UInt8>) {
        let mark: Int? = payload.prefix(GuestList.nameBytes + 1).firstIndex(of: 0xff)
        guest = mark.map { String(decoding: payload[..<$0], as: UTF8.self) }
        text = String(decoding: mark.map { payload[($0 + 1)...] } ?? payload, as: UTF8.self)
    }

    var payload: [UInt8] { (guest.map { $0.utf8 + [0xff] } ?? []) + text.utf8 }

    package func author(sentBy node: String) -> String {
        guest.map { GuestList.label($0, via: node) } ?? node
    }
}
