import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire

extension Invocation {
    /// The addresses that `--at` names; one without a port stands for all default ports.
    func peerAddresses() throws(Failure) -> [SocketAddress] {
        guard let text = value("--at")?.trimmed else { return [] }
        let usable: [SocketAddress] = PeerName(text).resolve()
        guard !usable.isEmpty else {
            throw Failure(
                "mistyped",
                "'\(text.printable)' is not a valid address or a known host",
                hint:
                    "use a form such as ada.local, 192.168.1.20, 192.168.1.20:18518 or, for a link-local address, fe80::1%eth0",
                exit: ExitCode.usage
            )
        }
        return usable
    }

    /// The interfaces that `--interface` selects, or `nil` for all.
    func interfaces(mayBeMissing: Bool = false) throws(Failure) -> Set<String>? {
        let names: [String] = all("--interface")
        guard !names.isEmpty else { return nil }
        guard !has("--loopback") else {
            throw .usage(
                "--interface and --loopback cannot be used together",
                command: command.name
            )
        }
        if !mayBeMissing, let unknown = names.first(where: { !interfaceExists($0) }) {
            let known: [String] = ((try? Interfaces.list()) ?? []).map(\.name)
            throw .usage(
                "there is no interface '\(unknown.printable)'",
                hint: "choose from: \(known.joined(separator: ", ").printable)",
                command: command.name
            )
        }
        return Set(names)
    }
}
