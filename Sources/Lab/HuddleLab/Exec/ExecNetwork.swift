import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire

/// The two hosts of `huddle lab exec`: that of the command, and a gateway that takes packets for any address.
struct ExecNetwork: Sendable {
    static let gatewayAddress: HostAddress = HostAddress(node: 1)
    private static let commandAddress: HostAddress = HostAddress(node: 0)

    let command: HostNetwork
    let gateway: HostNetwork
    /// The loopback ports that lead over the link; all others are the command's own.
    private var routed: Set<MachinePorts.Port> = []

    static func isGateway(_ address: SocketAddress) -> Bool {
        let own: SocketAddress = address.with(port: 1)
        return own == gatewayAddress.socket(port: 1)
            || own == SocketAddress("[\(gatewayAddress.ipv6)]:1")
    }

    /// Connects both hosts to the calling thread's network.
    init(usesECN: Bool) throws(Failure) {
        let near: HostAddress = Self.commandAddress
        let far: HostAddress = Self.gatewayAddress
        let loopback: String = """
            for name in all eth0; do set_option ipv4/conf/$name/rp_filter 0; done
            for name in route_localnet accept_local; do set_option ipv4/conf/eth0/$name 1; done
            """
        // The rules for the machine's ports must come before the table of local addresses.
        command = try HostNetwork(
            node: 0,
            of: 2,
            interface: 101,
            usesECN: usesECN,
            then: """
                \(loopback)
                ip -batch - <<END
                route add default via \(far.ipv4)
                route add 127.0.0.0/8 via \(far.ipv4) src \(near.ipv4) table 77
                rule add pref 100 lookup local
                rule del pref 0
                END
                ! $has_ipv6 || ip -6 route add default via \(far.ipv6)
                """
        )
        gateway = try HostNetwork(
            node: 1,
            of: 2,
            interface: 102,
            usesECN: usesECN,
            then: """
                \(loopback)
                ip -batch - <<END
                route add \(near.ipv4) dev eth0 table local
                route add local default dev lo table local
                END
                ! $has_ipv6 || ip -6 -batch - <<END
                route add \(near.ipv6) dev eth0 table local
                route add local default dev lo table local
                END
                """
        )
    }

    /// Sends what the command addresses to these loopback ports over the link.
    mutating func route(_ ports: Set<MachinePorts.Port>) throws(Failure) {
        guard ports != routed else { return }
        func rules(_ verb: String, _ ports: Set<MachinePorts.Port>) -> [String] {
            ports.map {
                "rule \(verb) pref 10 iif lo to 127.0.0.0/8 ipproto \($0.isStream ? 6 : 17) dport \($0.number) lookup 77"
            }
        }
        let changes: [String] =
            rules("add", ports.subtracting(routed)) + rules("del", routed.subtracting(ports))
        // A socket of the command that drew such a port would not get its local replies.
        let reserved: String = ports.map { "\($0.number)" }.joined(separator: ",")
        routed = ports
        var scripts: [String] = [
            "echo \(reserved) >/proc/sys/net/ipv4/ip_local_reserved_ports || true"
        ]
        // A script is one argument, whose length is limited.
        for start in stride(from: 0, to: changes.count, by: 1000) {
            scripts.append(
                "ip -batch - <<END\n\(changes[start...].prefix(1000).joined(separator: "\n"))\nEND"
            )
        }
        for script in scripts {
            guard let error = try runScript(script, under: ["nsenter", "--net=\(command.path)"])
            else { continue }
            throw Failure("lab", "cannot route to this machine's servers: \(error)")
        }
    }
}
