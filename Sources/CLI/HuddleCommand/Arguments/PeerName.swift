import Huddle
import HuddleConsole
import MeshNet
import MeshWire

/// The value of `--at`: an address or a host name, with or without a port.
struct PeerName: Sendable {
    let host: String
    /// All default ports if none is given; empty if the port is invalid.
    private let ports: [UInt16]

    init(_ value: String) {
        let text: String = value.trimmed
        guard let match = text.wholeMatch(of: /\[(.+)\](?::(.*))?|([^:]+):([^:]*)/) else {
            (host, ports) = (text, Array(HostNetwork.ports))
            return
        }
        host = String(match.1 ?? match.3 ?? "")
        let given: [UInt16]? = (match.2 ?? match.4).map { [UInt16($0) ?? 0].filter { $0 != 0 } }
        ports = given ?? Array(HostNetwork.ports)
    }

    /// Whether it is a well-formed name, which may resolve later even if it does not now.
    var isHostName: Bool {
        !ports.isEmpty && host.utf8.count <= 253 && host.contains(where: \.isLetter)
            && host.wholeMatch(of: /[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)*\.?/) != nil
    }

    /// Returns the addresses to dial, or none; waits for the system's resolver.
    func resolve() -> [SocketAddress] {
        guard !ports.isEmpty else { return [] }
        let usable: [SocketAddress] = resolveHost(host).filter {
            $0.with(port: 1).isUnicast && (!$0.isLinkLocal || $0.scope != 0)
        }
        return ports.flatMap { port in usable.prefix(4).map { $0.with(port: port) } }
    }
}
