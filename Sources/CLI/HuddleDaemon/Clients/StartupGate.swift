import Huddle
import MeshNet
import MeshWire

/// Makes requests wait while the node is entering its room at startup, so that they do not fail with "no room".
actor StartupGate: LoopActor {
    /// A search for an inviter can last much longer than a client wants to wait.
    private static let timeout: Duration = .seconds(10)

    nonisolated let loop: EventLoop
    private(set) var isOpen: Bool

    init(isOpen: Bool, on loop: EventLoop) {
        self.isOpen = isOpen
        self.loop = loop
    }

    func open() { isOpen = true }

    func wait() async {
        let deadline: Instant = loop.now + Self.timeout
        while !isOpen, loop.now < deadline { await loop.sleep(for: .milliseconds(20)) }
    }
}
