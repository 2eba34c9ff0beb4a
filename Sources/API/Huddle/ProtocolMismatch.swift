import MeshCrypto

/// Explains why a peer with another protocol version is refused, in the terms of Huddle's releases.
package struct ProtocolMismatch: Sendable {
    /// The last protocol version of each series of releases, oldest first.
    private static let series: [(version: Int, name: String)] = [
        (10, "0.2"), (16, "0.9"), (17, "1.x"), (18, "2.0"),
    ]

    private let theirs: Int
    private let ours: Int

    package init(theirs: Int, ours: Int? = nil) {
        self.theirs = theirs
        self.ours = ours ?? Int(MessageType.version)
    }

    /// Completes a sentence whose subject is the peer.
    package var description: String {
        "runs \(Self.name(of: theirs)), and cannot share a room with \(Self.name(of: ours))"
    }

    package var remedy: String {
        theirs < ours
            ? "upgrade Huddle there and restart its node, or rebuild it if it is a Swift program"
            : "upgrade Huddle here and restart this node, or rebuild it if it is a Swift program"
    }

    private static func name(of version: Int) -> String {
        let release: String? = series.first { version <= $0.version }?.name
        return "\(release.map { "Huddle \($0)" } ?? "a later Huddle") (protocol version \(version))"
    }
}
