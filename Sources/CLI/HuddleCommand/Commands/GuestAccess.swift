import Huddle
import HuddleConsole
import HuddleWeb

let guestOptions: [OptionSpecification] = [
    .value("--guest-port", "PORT", "TCP port for guests (default: 18526, or any if that is taken)"),
    .value("--guest-host", "NAME", "host name in the guest link (default: this machine's address)"),
    .value("--cert", "FILE", "serve guests with this PEM certificate, not a self-signed one"),
    .value("--key", "FILE", "the private key of --cert"),
    .flag("--plain-http", "serve guests without encryption"),
]

/// How `web --lan` and `watch --web` serve browser guests.
struct GuestAccess {
    /// The interfaces that the command line selects.
    private let interfaces: Set<String>?
    private let port: UInt16?
    private let host: String?
    private let certificate: TLSCertificate?

    /// Reads the options; `nil` without `flag`.
    ///
    /// `others` are further options that require the flag.
    init?(_ invocation: Invocation, enabledBy flag: String, _ others: [String] = []) throws(Failure)
    {
        let command: String = invocation.command.name
        guard invocation.has(flag) else {
            guard let stray = (guestOptions.map(\.name) + others).first(where: invocation.has)
            else {
                return nil
            }
            throw .usage("\(stray) requires \(flag)", command: command)
        }
        host = invocation.value("--guest-host")
        guard host.map({ $0.wholeMatch(of: /[A-Za-z0-9.-]{1,253}/) != nil }) != false else {
            throw .usage("--guest-host takes a host name or an IPv4 address", command: command)
        }
        certificate =
            switch (
                invocation.value("--cert"), invocation.value("--key"),
                invocation.has("--plain-http")
            ) {
            case (nil, nil, true): nil
            case (nil, nil, false): try TLSCertificate(selfSignedIn: ControlSocketPath.places())
            case (let chain?, let key?, false): try TLSCertificate(chainFile: chain, keyFile: key)
            default:
                throw .usage(
                    "give --cert and --key together, and without --plain-http",
                    command: command
                )
            }
        interfaces = invocation.has("--loopback") ? ["lo"] : try invocation.interfaces()
        port = try invocation.number("--guest-port", in: 0...UInt16.max)
    }

    /// Where guests connect: on the selected interfaces, or else on those of the node at `socket`.
    ///
    /// A node's `--loopback` counts only if `usesItsRoom`, because it describes that room.
    func endpoint(nodeAt socket: String, usesItsRoom: Bool) async throws(Failure) -> WebEndpoint {
        var interfaces: Set<String>? = interfaces
        if interfaces == nil, usesItsRoom,
            try await LocalNodeStatus.query(socket: socket)?.isLoopback == true
        {
            interfaces = ["lo"]
            Terminal.log(
                "huddle: the node uses loopback only, so guests on other machines cannot "
                    + "connect; add --interface NAME to let them"
            )
        } else if interfaces == nil {
            interfaces = try await LocalNodeStatus.interfaces(socket: socket)
        }
        return try WebEndpoint(
            interfaces: interfaces,
            port: port,
            host: host,
            certificate: certificate
        )
    }
}
