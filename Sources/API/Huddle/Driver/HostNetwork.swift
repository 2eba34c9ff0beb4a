import FoundationEssentials
package import MeshNet
import MeshWire

/// The interfaces that a node uses, and the addresses that it gives to others.
package struct HostNetwork {
    /// The default data ports, which the firewall profiles open.
    package static let ports: ClosedRange<UInt16> = 18518...18525

    private static let virtualPrefixes: [String] = [
        "docker", "veth", "virbr", "cni", "podman", "lxcbr", "lxdbr", "flannel", "cali", "vmnet",
        "vboxnet",
    ]

    /// The selected interfaces that are up, and loopback.
    package private(set) var interfaces: [Interface] = []
    private let names: Set<String>?

    /// `names` selects interfaces, and `nil` all of them.
    package init(names: Set<String>?) {
        self.names = names
        _ = rescan()
    }

    /// The interfaces that lead to other machines; those to local containers count only if there is no other.
    package var external: [Interface] {
        let all: [Interface] = interfaces.filter { !$0.isLoopback }
        let physical: [Interface] = all.filter { interface in
            // Docker names its bridges `br-` and twelve digits.
            !(interface.name.hasPrefix("br-") && interface.name.count == 15)
                && !Self.virtualPrefixes.contains(where: interface.name.hasPrefix)
        }
        return physical.isEmpty ? all : physical
    }

    /// The addresses for links and peers: IPv4 first, and link-local ones last.
    func advertised(port: UInt16) -> [SocketAddress] {
        func rank(_ address: SocketAddress) -> Int {
            address.isIPv4 ? 0 : address.isLinkLocal ? 2 : 1
        }
        return external.flatMap(\.addresses).map { $0.address.with(port: port) }
            .sorted { rank($0) < rank($1) }
    }

    /// Whether datagrams that arrive on an interface count.
    func accepts(interface index: UInt32) -> Bool {
        names == nil || index == 0 || interfaces.contains { $0.index == index }
    }

    /// Lists the interfaces again; returns the addresses that are gone, or `nil` if nothing changed.
    mutating func rescan() -> [SocketAddress]? {
        let found: [Interface]? = try? Interfaces.list().filter {
            $0.isUp && ($0.isLoopback || names?.contains($0.name) != false)
        }
        guard let found, found != interfaces else { return nil }
        let kept: [SocketAddress] = found.flatMap(\.addresses).map(\.address)
        return exchange(&interfaces, with: found).flatMap(\.addresses).map(\.address)
            .filter { !kept.contains($0) }
    }

    /// The hosts in the ARP cache.
    ///
    /// An inviter's reply to a probe puts it there, even if a firewall then drops that reply.
    func neighbors(port: UInt16) -> [SocketAddress] {
        let table: String = (try? String(contentsOfFile: "/proc/net/arp", encoding: .utf8)) ?? ""
        return table.split(separator: "\n").compactMap { line in
            let fields: [Substring] = line.split(separator: " ")
            guard fields.count == 6, fields[2] != "0x0",
                interfaces.contains(where: { $0.name == fields[5] })
            else { return nil }
            return SocketAddress("\(fields[0]):\(port)")
        }
    }
}
