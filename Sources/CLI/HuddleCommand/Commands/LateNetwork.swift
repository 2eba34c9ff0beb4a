import Foundation
import Huddle
import HuddleConsole
import MeshNet
import Synchronization

/// Lets a node start before the interfaces and the host that its options name are there, as at boot.
final class LateNetwork: Sendable {
    /// The time between two attempts to resolve the host, in seconds.
    private static let retryInterval: TimeInterval = 2

    /// The interfaces that `--interface` selects, or `nil` for all.
    let interfaces: Set<String>?
    /// The addresses that `--at` named at the start.
    let addresses: [SocketAddress]
    private let unresolved: Mutex<PeerName?>

    /// Throws for a missing name only at a user's first start, when it is more likely mistyped.
    init(_ invocation: Invocation, places: Places) throws(Failure) {
        let isService: Bool =
            ProcessInfo.processInfo.environment["SYSTEMD_EXEC_PID"]
            == "\(ProcessInfo.processInfo.processIdentifier)"
        let mayWait: Bool = isService || FileManager.default.fileExists(atPath: places.keyFile)
        interfaces = try invocation.interfaces(mayBeMissing: mayWait)
        let peer: PeerName? = invocation.value("--at").map(PeerName.init)
        let isWaiting: Bool = mayWait && peer?.isHostName == true
        addresses = isWaiting ? peer?.resolve() ?? [] : try invocation.peerAddresses()
        unresolved = Mutex(addresses.isEmpty ? peer : nil)
    }

    /// What is still missing, in words.
    var missing: [String] {
        (interfaces ?? []).sorted().filter { !interfaceExists($0) }.map { "interface '\($0)'" }
            + unresolved.withLock { $0.map { ["the address of '\($0.host)'"] } ?? [] }
    }

    /// Like ``addresses``, but it asks the resolver again if the host was unknown at the start.
    var knownAddresses: [SocketAddress] { unresolved.withLock { $0 }?.resolve() ?? addresses }

    /// Dials the host once its name resolves; the node finds new interfaces by itself.
    func dialWhenResolved(with node: Node) {
        guard let peer = unresolved.withLock({ $0 }) else { return }
        // The resolver blocks, so it gets a thread of its own.
        Thread.detachNewThread { [self] in
            var found: [SocketAddress] = []
            while found.isEmpty {
                Thread.sleep(forTimeInterval: Self.retryInterval)
                found = peer.resolve()
            }
            unresolved.withLock { $0 = nil }
            Task { [found] in await node.read { $0.network.dial(found) } }
        }
    }
}
