import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshCrypto
import MeshNet
import MeshWire

/// `huddle doctor`: checks this machine's network and its running node, and prints the fixes.
enum DoctorCommand {
    private struct Finding: Encodable {
        enum Result: String, Encodable { case ok, warning, problem }

        let check: String
        let result: Result
        let message: String
        let fix: String?

        init(_ check: String, _ message: String, _ result: Result = .ok, fix: String? = nil) {
            (self.check, self.result, self.message, self.fix) = (check, result, message, fix)
        }
    }

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        var findings: [Finding] = []
        var status: Status?
        do throws(Failure) {
            status = try invocation.ask(.status).decode()
        } catch {
            let isStopped: Bool = error.code == "notRunning" && error.details == nil
            findings.append(
                Finding("node", error.message, isStopped ? .warning : .problem, fix: error.hint)
            )
        }
        let names: Set<String>? = status?.node.interfaces.map(Set.init)
        let interfaces: [Interface] = HostNetwork(names: names).external
        if status?.node.isLoopback == true {
            let fix: String = "to reach other machines, start it with --interface all"
            findings.append(
                Finding("interfaces", "the node uses loopback only", .warning, fix: fix)
            )
        } else {
            findings += check(interfaces) + checkMulticast(on: interfaces, port: status?.node.port)
        }
        findings.append(checkBuffers(granted: status?.node.bufferBytes))
        if let status {
            findings += check(status)
            if let list: PeerList = try? invocation.ask(.peers).decode() {
                findings += list.peers.map(check)
            }
        }
        Terminal.print(
            invocation.wantsJSON
                ? JSON(encoding: ["checks": findings]).description
                : findings.map(text).joined(separator: "\n")
        )
        return findings.contains { $0.result == .problem } ? ExitCode.failure : ExitCode.success
    }

    private static func text(_ finding: Finding) -> String {
        let mark: String =
            switch finding.result {
            case .ok: Style.green("✓")
            case .warning: Style.yellow("!")
            case .problem: Style.red("✗")
            }
        let fix: String = finding.fix.map { "\n" + "fix: ".leading(14) + $0.printable } ?? ""
        return "\(mark) \(finding.check.padded(11)) \(finding.message.printable)\(fix)"
    }

    private static func check(_ interfaces: [Interface]) -> [Finding] {
        guard !interfaces.isEmpty else {
            return [
                Finding(
                    "interfaces",
                    "no network interface is up",
                    .problem,
                    fix: "connect to a network"
                )
            ]
        }
        return interfaces.map { interface in
            let addresses: [String] = interface.addresses.map {
                String($0.address.description.dropLast(2)).replacing(/[\[\]]|%\d+/, with: "")
            }
            return Finding("interfaces", "\(interface.name): \(addresses.joined(separator: ", "))")
        }
    }

    /// Returns the interfaces on which a port is blocked, or `nil` if the port cannot be opened.
    ///
    /// The looped-back copy of a multicast probe must pass this machine's firewall like any other packet.
    private static func blocked(_ port: UInt16, on interfaces: [Interface]) -> [Interface]? {
        var silent: [Interface] = interfaces.filter(\.isMulticast)
        let options: DiscoverySockets.Options = .init(
            port: port,
            interfaceNames: Set(silent.map(\.name))
        )
        guard let sockets = try? DiscoverySockets(options: options) else { return nil }
        var secrets: SystemSecrets = SystemSecrets()
        let probe: [UInt8] = InviteProbe(nonce: secrets.identifier()).encode()
        sockets.send(probe)
        var batch: ReceiveBatch = ReceiveBatch()
        let deadline: Instant = SystemClock.now() + .milliseconds(300)
        repeat {
            _ = waitReadable(sockets.receivers.map(\.descriptor), until: deadline)
            for receiver in sockets.receivers {
                receiver.receive(into: &batch)
                for datagram in batch.datagrams where batch.bytes(of: datagram).copied == probe {
                    silent.removeAll { $0.index == datagram.interface }
                }
            }
        } while !silent.isEmpty && SystemClock.now() < deadline
        return silent
    }

    private static func checkMulticast(on interfaces: [Interface], port: UInt16?) -> [Finding] {
        guard let closed = blocked(18517, on: interfaces) else {
            let fix: String = "stop the program that 'ss -ulpn sport 18517' shows"
            return [Finding("multicast", "UDP port 18517 cannot be opened", .problem, fix: fix)]
        }
        let findings: [Finding] = interfaces.filter { !closed.contains($0) }.map {
            Finding(
                "multicast",
                "\($0.name): "
                    + ($0.isMulticast ? "UDP 18517 is open" : "none; join by link or --at")
            )
        }
        let fix: String = firewallCommand(port: port)
        if !closed.isEmpty {
            let names: String = closed.map(\.name).joined(separator: ", ")
            let message: String =
                "a firewall drops UDP 18517 on \(names); this machine can join, but not invite"
            return findings + [Finding("firewall", message, .problem, fix: fix)]
        }
        // The node holds its own port, so an unused one of the same range stands in for it.
        let spare: [Interface]? = HostNetwork.ports.dropFirst(3).lazy.compactMap {
            blocked($0, on: interfaces)
        }
        .first { _ in true }
        if spare?.isEmpty == false {
            return findings + [
                Finding(
                    "firewall",
                    "a firewall drops data ports, so guests may be unable to join",
                    .warning,
                    fix: fix
                )
            ]
        }
        guard let port, activeFirewall != nil, !HostNetwork.ports.contains(port) else {
            return findings
        }
        return findings + [
            Finding(
                "firewall",
                "the firewall profile does not cover the node's port \(port)",
                .warning,
                fix: fix
            )
        ]
    }

    private static var activeFirewall: String? {
        let ufw: String? = try? String(contentsOfFile: "/etc/ufw/ufw.conf", encoding: .utf8)
        if ufw?.contains("\nENABLED=yes") == true { return "ufw" }
        return FileManager.default.fileExists(atPath: "/run/firewalld") ? "firewalld" : nil
    }

    private static func firewallCommand(port: UInt16?) -> String {
        let extra: UInt16? = port.flatMap { HostNetwork.ports.contains($0) ? nil : $0 }
        let last: UInt16 = HostNetwork.ports.upperBound
        let ufw: String = "sudo ufw allow 18517:\(last)\(extra.map { ",\($0)" } ?? "")/udp"
        let firewalld: String =
            "sudo firewall-cmd --permanent --add-port=18517-\(last)/udp"
            + (extra.map { " --add-port=\($0)/udp" } ?? "") + " && sudo firewall-cmd --reload"
        return ["ufw": ufw, "firewalld": firewalld][activeFirewall]
            ?? "with ufw: \(ufw); with firewalld: \(firewalld)"
    }

    private static func checkBuffers(granted: Int?) -> Finding {
        let wanted: Int = UDPSocket.Options().bufferBytes
        let bytes: Int = granted ?? (try? UDPSocket(bind: .any(.ipv4)))?.bufferBytes ?? 0
        guard bytes < wanted else { return Finding("buffers", "\(bytes >> 10) KiB granted") }
        return Finding(
            "buffers",
            "\(bytes >> 10) of \(wanted >> 10) KiB granted: the kernel has capped them, which can slow large transfers",
            .warning,
            fix:
                "sudo sysctl -w net.core.rmem_max=\(wanted) net.core.wmem_max=\(wanted), also in /etc/sysctl.d, then restart the node"
        )
    }

    private static func check(_ status: Status) -> [Finding] {
        var findings: [Finding] = [Finding("ports", "the node listens on UDP \(status.node.port)")]
        let versions: VersionCheck = VersionCheck(status: status)
        findings.append(
            versions.staleNode.map { Finding("versions", $0.message, .problem, fix: $0.fix) }
                ?? Finding("versions", versions.version)
        )
        findings += versions.refusedPeers.map {
            Finding("versions", $0.message, .warning, fix: $0.fix)
        }
        if let (message, fix) = status.room?.primaryWarning {
            findings.append(Finding("room", message, .warning, fix: fix))
        }
        return findings + status.warnings.map { Finding("node", $0.message, .problem, fix: $0.fix) }
    }

    private static func check(_ peer: PeerInfo) -> Finding {
        let fix: String =
            "run 'huddle doctor' on \(peer.name); if it has moved, run 'huddle join --at HOST' here"
        if let via = peer.via {
            return Finding("peers", "\(peer.name): relayed by \(via)", .warning, fix: fix)
        }
        if peer.state == "unreachable", peer.unansweredMilliseconds != nil {
            return Finding(
                "peers",
                "\(peer.name): its packets arrive, but it does not receive this node's",
                .warning,
                fix: "run 'huddle doctor' on \(peer.name) to check its firewall"
            )
        }
        guard peer.state == "connected", let address = peer.address else {
            return Finding("peers", "\(peer.name): \(peer.state)", .warning, fix: fix)
        }
        if let cause = peer.narrowPath {
            let fix: String =
                "for full speed, raise the MTU of the links and tunnels on the way to 1280"
            return Finding("peers", "\(peer.name): \(cause)", .warning, fix: fix)
        }
        let delay: String = peer.rttMilliseconds.map { ", \(decimals($0, 1)) ms" } ?? ""
        let multicast: String = peer.isDiscovered == false ? "; no multicast received from it" : ""
        return Finding("peers", "\(peer.name): direct at \(address)\(delay)\(multicast)")
    }
}
