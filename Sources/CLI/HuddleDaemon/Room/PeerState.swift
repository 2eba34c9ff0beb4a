import MeshEngine
import MeshTransport
import MeshWire

/// How a member can be reached; the `state` of ``PeerInfo``.
enum PeerState: String {
    case connected, relayed
    /// Nothing arrives from it.
    case silent
    /// There is no connection, or its packets arrive but it acknowledges nothing.
    case unreachable

    /// A live node is heard, and answers, within the keep-alive interval.
    private static let timeout: Duration = .seconds(3)

    /// The state of the connection itself, whether or not consensus has another way to the member.
    init(_ link: LinkStatus?, now: Instant) {
        guard let link else {
            self = .unreachable
            return
        }
        if now - (link.lastHeard ?? now) > Self.timeout {
            self = .silent
        } else if link.transport?.unanswered ?? .zero > Self.timeout {
            self = .unreachable
        } else {
            self = link.address == nil ? .relayed : .connected
        }
    }
}
