import MeshWire

/// The addresses of one node's host in the `namespaces` backend.
struct HostAddress {
    /// The port of every node, by which the switch tells Huddle's packets from those of programs.
    static let huddlePort: UInt16 = 18_516
    /// A locally administered Ethernet address, without its last byte.
    static let ethernetPrefix: [UInt8] = [0x02, 0, 10, 77, 0]

    let node: Int

    var ipv4: String { "10.77.0.\(node + 1)" }
    var ipv6: String { "fd77::\(node + 1)" }

    var ethernet: String {
        (Self.ethernetPrefix + [UInt8(node + 1)]).map { String($0, radix: 16) }.joined(
            separator: ":"
        )
    }

    func socket(port: UInt16) -> SocketAddress {
        SocketAddress(10, 77, 0, UInt8(node + 1), port: port)
    }
}
