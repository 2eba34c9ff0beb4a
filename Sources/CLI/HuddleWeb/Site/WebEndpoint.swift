import Huddle
import HuddleClient
package import HuddleConsole
import MeshNet
import MeshWire

/// Where browsers connect, and under which host names.
package struct WebEndpoint: Sendable {
    package static let defaultGuestPort: UInt16 = 18526

    package let certificate: TLSCertificate?
    /// The values that the `Host` header may have.
    ///
    /// Links use the first.
    private let hosts: [String]
    private let address: SocketAddress
    /// The only interface on which other machines can connect, or `nil` for any.
    private let interface: String?
    /// The ports to try, in order; 0 is any free one.
    private let ports: [UInt16]

    private var scheme: String { certificate == nil ? "http" : "https" }

    package init(loopbackPort port: UInt16) {
        (certificate, hosts, ports) = (nil, ["127.0.0.1", "localhost"], [port])
        (address, interface) = (SocketAddress(127, 0, 0, 1, port: 0), nil)
    }

    /// An endpoint on the IPv4 address of the first of `interfaces`, or on all addresses for `nil`.
    package init(
        interfaces: Set<String>?,
        port: UInt16?,
        host: String?,
        certificate: TLSCertificate?
    ) throws(Failure) {
        func rank(_ interface: Interface) -> Int {
            let isBridge: Bool = ["docker", "br-", "virbr", "lxc"].contains {
                interface.name.hasPrefix($0)
            }
            return interface.isLoopback
                ? 3 : isBridge ? 2 : interface.ipv4?.broadcast == nil ? 1 : 0
        }
        let usable: [Interface] = ((try? Interfaces.list()) ?? [])
            .filter { $0.isUp && $0.ipv4 != nil && interfaces?.contains($0.name) != false }
            .sorted { rank($0) < rank($1) }
        let addresses: [SocketAddress] = usable.flatMap { $0.addresses.map(\.address) }
            .filter(\.isIPv4)
        guard let first = addresses.first, interfaces != nil || !first.isLoopback else {
            throw Failure(
                "noNetwork",
                "there is no IPv4 address that guests could connect to"
                    + (interfaces.map { " on \($0.sorted().joined(separator: ", "))" } ?? ""),
                hint: "connect to a network, or select one with --interface"
            )
        }
        self.certificate = certificate
        address = interfaces == nil ? SocketAddress(0, 0, 0, 0, port: 0) : first
        interface = interfaces == nil || first.isLoopback ? nil : usable.first?.name
        ports = port.map { [$0] } ?? [Self.defaultGuestPort, 0]
        let literals: [String] = addresses.map { String($0.description.prefix { $0 != ":" }) }
        hosts =
            ([host].compactMap(\.self) + literals + [
                "localhost", hostName(), "\(hostName()).local",
            ])
            .map { $0.lowercased() }
    }

    func listen(handler: @escaping HTTPServer.Handler) throws(Failure) -> HTTPServer {
        func start(_ port: UInt16) throws(Failure) -> HTTPServer {
            try HTTPServer(
                address.with(port: port),
                interface: interface,
                certificate: certificate,
                idleSeconds: 60,
                handler: handler
            )
        }
        if ports.count > 1, let server = try? start(ports[0]) { return server }
        return try start(ports[ports.count - 1])
    }

    func url(port: UInt16, token: String) -> String { "\(scheme)://\(hosts[0]):\(port)/\(token)/" }

    /// Refuses DNS rebinding and other sites' requests.
    ///
    /// Any port is accepted, because a tunnel changes it.
    func checkOrigin(of request: HTTPRequest) throws(HTTPError) {
        let host: String = request.host.lowercased()
        guard hosts.contains(host.replacing(/:\d+$/, with: "")) else {
            throw HTTPError(403, "unknown host name; use the address in the printed link")
        }
        guard ["", "\(scheme)://\(host)"].contains(request.origin.lowercased()) else {
            throw HTTPError(403, "requests from other sites are refused")
        }
    }
}
