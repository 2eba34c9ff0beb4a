package import Huddle
import HuddleControl
import MeshWire

/// Tells the viewers which guest is behind a playback command of the node that acts for browsers.
package struct GuestActions: Sendable {
    private let latest: Latest

    package init(in session: Session) { latest = session.latest("acting guest") }

    /// Names the guest for the commands that follow; `nil` is the host, and an empty name nobody.
    func announce(_ guest: String?) async {
        try? await latest.set(guest.map { $0.isEmpty ? [] : [1] + $0.utf8 } ?? [0])
    }

    /// Returns who is acting through a participant that represents browsers.
    package func actor(behind gateway: Participant) async -> String {
        let value: [UInt8] = await latest.all.first { $0.participant == gateway }?.value ?? []
        let host: String = GuestList.host(of: gateway.description)
        guard let kind = value.first else { return "a browser at \(host)" }
        let guest: String = String(decoding: value.dropFirst(), as: UTF8.self)
        return kind == 0 ? host : GuestList.label(guest, via: gateway.description)
    }
}
