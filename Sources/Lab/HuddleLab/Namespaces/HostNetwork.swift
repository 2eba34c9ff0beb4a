import Foundation
import Glibc
import Huddle
import HuddleClient
package import HuddleConsole
import MeshNet

/// The network namespace of one host, with a virtual cable to the namespace of the thread that makes it.
struct HostNetwork: Sendable {
    /// The index of the cable's end on this side.
    let interface: Int32
    let namespace: NetworkNamespace

    /// Where another process finds the namespace.
    var path: String { namespace.path }

    /// Keeps the cables' ends in the calling thread's network from sending router solicitations to the hosts.
    static func silenceOwnPorts() {
        try? Data("1".utf8).write(to: URL(filePath: "/proc/sys/net/ipv6/conf/default/disable_ipv6"))
    }

    /// `interface` must be new, because an earlier host's cable lasts as long as its sockets.
    ///
    /// `rest` is a script that finishes the host's setup.
    init(
        node: Int,
        of nodeCount: Int,
        interface: Int32,
        usesECN: Bool,
        then rest: String = ""
    ) throws(Failure) {
        self.interface = interface
        do {
            namespace = try NetworkNamespace()
        } catch {
            throw Failure("lab", "cannot create a network namespace: \(error)")
        }
        let own: HostAddress = HostAddress(node: node)
        let others: [HostAddress] = (0..<nodeCount).filter { $0 != node }.map(HostAddress.init)
        // ARP would double the first round trip, and turn a partition into "host unreachable".
        func neighbors(_ address: (HostAddress) -> String) -> String {
            others.map { "neighbor add \(address($0)) lladdr \($0.ethernet) dev eth0" }
                .joined(separator: "\n")
        }
        let thread: String =
            (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/thread-self")) ?? ""
        let middle: String = "/proc/\(thread)/ns/net"
        // Without the second option, a connection whose first SYN is lost would do without ECN.
        let ecn: String = "set_option ipv4/tcp_ecn 1; set_option ipv4/tcp_ecn_fallback 0"
        let script: String = """
            set_option() { { echo "$2" >/proc/sys/net/$1; } 2>/dev/null; }
            set_option ipv4/ping_group_range '0 0' || true
            set_option ipv4/ip_unprivileged_port_start 0 || true
            ip link add name eth0 index 2 address \(own.ethernet) type veth \
            peer name port\(interface) index \(interface) netns \(middle)
            \(usesECN ? ecn : "")
            has_ipv6=false
            if set_option ipv6/conf/eth0/addr_gen_mode 1 && set_option ipv6/conf/eth0/disable_ipv6 0
            then has_ipv6=true; fi
            nsenter --net=\(middle) ip link set port\(interface) up
            ip -batch - <<END
            link set lo up
            link set eth0 up
            address add \(own.ipv4)/24 broadcast + dev eth0
            route add 224.0.0.0/4 dev eth0
            route add 255.255.255.255 dev eth0
            \(neighbors(\.ipv4))
            END
            ! $has_ipv6 || ip -batch - <<END
            address add \(own.ipv6)/64 dev eth0 nodad
            \(neighbors(\.ipv6))
            END
            \(rest)
            """
        if let error = try runScript(script, under: ["nsenter", "--net=\(path)"]) {
            throw Failure("lab", "cannot connect a host: \(error)")
        }
        do throws(SystemError) {
            try namespace.perform { () throws(SystemError) in
                try FrameRing.disableOffload(on: "eth0")
            }
        } catch {
            throw Failure("lab", "cannot connect a host: \(error)")
        }
    }
}

/// Runs a shell script with the system's tools, and returns its first error message if it fails.
package func runScript(_ script: String, under prefix: [String]) throws(Failure) -> String? {
    let pipe: (reading: Int32, writing: Int32) = try makePipe()
    defer { close(pipe.reading) }
    let child: ChildProcess
    do {
        defer { close(pipe.writing) }
        child = try ProcessLaunch(
            ["/usr/bin/env"] + prefix + ["sh", "-ec", script],
            environment: ["PATH=\(environment("PATH") ?? "/usr/bin:/bin"):/usr/sbin:/sbin"],
            errors: .descriptor(pipe.writing)
        ).start()
    }
    var errors: LineReader = LineReader(pipe.reading)
    let message: String? = errors.next().map { String(decoding: $0, as: UTF8.self) }
    while errors.next() != nil {}
    return child.wait().status == 0 ? nil : message ?? "no error message"
}
