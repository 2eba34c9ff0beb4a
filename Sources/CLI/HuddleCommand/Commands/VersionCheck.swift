import Huddle
import HuddleControl
import MeshCrypto

/// Compares a running node's version with this program's, and with those of the peers that it has refused.
struct VersionCheck {
    let status: Status

    /// Present if the node was started before this program was installed.
    var staleNode: (message: String, fix: String)? {
        guard !Self.isOwn(status.node) else { return nil }
        return (
            "the running node has version \(version), and this program has version \(Usage.version)",
            status.node.isShared
                ? "run 'systemctl restart huddle'" : "run 'huddle down' and 'huddle up --detach'"
        )
    }

    var refusedPeers: [(message: String, fix: String)] {
        (status.incompatible ?? []).map {
            let cause: ProtocolMismatch = ProtocolMismatch(theirs: $0.protocolVersion, ours: number)
            return ("\($0.address) \(cause.description)", cause.remedy)
        }
    }

    var version: String { "\(status.node.version), protocol \(number)" }

    /// The first protocol was not named in the status.
    private var number: Int { status.node.protocolVersion ?? 1 }

    static func isOwn(_ node: Status.Process) -> Bool {
        node.version == Usage.version && node.protocolVersion == Int(MessageType.version)
    }
}
