import Foundation
import MeshNet
import MeshWire
import Synchronization

/// The ports on which the machine's own servers can be reached through its loopback interface.
final class MachinePorts: Sendable {
    struct Port: Hashable {
        let isStream: Bool
        let number: UInt16
    }

    /// How `/proc/net/tcp6` spells `::1`.
    private static let ipv6Loopback: String = "00000000000000000000000001000000"

    /// Whether each port has a server for 127.0.0.1, and not only one for `::1`.
    private let ports: Mutex<[Port: Bool]> = Mutex([:])

    /// Looks again, and returns all ports.
    func refresh() -> Set<Port> {
        var found: [Port: Bool] = [:]
        for table in ["tcp", "tcp6", "udp", "udp6"] {
            let isStream: Bool = table.hasPrefix("tcp")
            // `/proc/self` is the main thread, which never leaves the machine's network.
            let text: Data =
                (try? FileHandle(forReadingAtPath: "/proc/self/net/\(table)")?.readToEnd())
                ?? Data()
            for line in Array(text).split(separator: 0x0a) {
                let fields: [String] = line.split(maxSplits: 6) { $0 == 0x20 || $0 == 0x3a }
                    .map { String(decoding: $0, as: UTF8.self) }
                // The state is "listening" for TCP, and "not connected" for UDP.
                guard fields.count > 5, fields[5] == (isStream ? "0A" : "07"),
                    let number = UInt16(fields[2], radix: 16)
                else { continue }
                let isIPv4: Bool = fields[1].hasSuffix("7F") || fields[1].allSatisfy { $0 == "0" }
                guard isIPv4 || fields[1] == Self.ipv6Loopback else { continue }
                let port: Port = Port(isStream: isStream, number: number)
                found[port] = isIPv4 || found[port] == true
            }
        }
        ports.withLock { $0 = found }
        return Set(found.keys)
    }

    /// Returns where a flow goes on the machine; the gateway's own addresses stand for its loopback addresses.
    func target(of flow: Flow) -> SocketAddress {
        let wanted: SocketAddress = flow.destination
        guard wanted.isLoopback || ExecNetwork.isGateway(wanted) else { return wanted }
        let port: Port = Port(isStream: flow.kind != .datagrams, number: wanted.port)
        // The command cannot send to `::1` over the link, so its `localhost` must reach such a server too.
        guard wanted.isIPv4, ports.withLock({ $0[port] }) != false else {
            return SocketAddress(high: 0, low: 1, port: wanted.port)
        }
        return wanted.isLoopback ? wanted : SocketAddress(127, 0, 0, 1, port: wanted.port)
    }
}
