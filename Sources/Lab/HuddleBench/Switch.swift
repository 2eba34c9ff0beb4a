import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire

/// Network namespaces on one bridge, each with an uplink that the kernel's `tbf` limits.
struct Switch {
    let hosts: [NetworkNamespace]
    private let bridge: NetworkNamespace

    static func address(of host: Int) -> SocketAddress {
        SocketAddress(10, 79, 0, UInt8(host + 1), port: 0)
    }

    /// Each uplink queues 20 ms of traffic.
    init(hosts count: Int, bitsPerSecond rate: Int) throws(Failure) {
        do throws(SystemError) {
            bridge = try NetworkNamespace()
            hosts = try (0..<count).map { _ throws(SystemError) in try NetworkNamespace() }
        } catch {
            throw Failure(
                "system",
                "cannot create network namespaces: \(error)",
                hint: "run as root, or run 'unshare -Urn huddle bench swarm'"
            )
        }
        try RateLink.run(in: bridge, "ip link add lan type bridge", "ip link set lan up")
        // A switch does not filter, and netfilter would take CPU time from the hosts.
        try? RateLink.run(
            in: bridge,
            "sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0"
        )
        for (index, host) in hosts.enumerated() {
            try RateLink.run(
                in: host,
                "ip link add mesh0 type veth peer name port\(index) netns \(bridge.path)",
                "ip link set mesh0 gso_max_segs 1",
                "ip addr add 10.79.0.\(index + 1)/24 dev mesh0",
                "ip link set mesh0 up",
                "ip link set lo up",
                "tc qdisc add dev mesh0 root tbf rate \(rate)bit burst \(rate / 16_000) limit \(rate / 400)"
            )
            try RateLink.run(in: bridge, "ip link set port\(index) master lan up")
        }
    }
}
