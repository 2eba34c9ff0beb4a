import CMicrohttpd
import Glibc
import Huddle
import HuddleConsole
import MeshWire

/// Serves `/metrics` over HTTP on libmicrohttpd's thread, from the replies of the control socket.
///
/// Its pointers are safe because the library calls back only until `deinit` has stopped it.
@safe
final class MetricsServer {
    private let controlSocket: String
    private var daemon: OpaquePointer?

    init(_ address: SocketAddress, controlSocket: String) throws(Failure) {
        self.controlSocket = controlSocket
        let host: [UInt8] = address.addressBytes.suffix(address.isIPv4 ? 4 : 16)
        unsafe daemon = huddle_http_start(
            host,
            host.count,
            address.port,
            false,
            { context, connection, path, method, _, _, _, _ in
                guard let context = unsafe context, let path = unsafe path,
                    let method = unsafe method
                else { return unsafe huddle_http_respond(connection, 400, "text/plain", "") }
                let server = unsafe Unmanaged<MetricsServer>.fromOpaque(context)
                    .takeUnretainedValue()
                let (status, type, body) = unsafe server.respond(
                    method: String(cString: method),
                    path: String(cString: path),
                    accept: String(cString: huddle_http_header(connection, "Accept"))
                )
                return unsafe huddle_http_respond(
                    connection,
                    status,
                    type + "; charset=utf-8",
                    body
                )
            },
            Unmanaged.passUnretained(self).toOpaque()
        )
        guard unsafe daemon != nil else {
            throw Failure("metrics", "cannot serve metrics at \(address): \(systemMessage(errno))")
        }
    }

    deinit { unsafe MHD_stop_daemon(daemon) }

    private func respond(
        method: String,
        path: String,
        accept: String
    ) -> (status: UInt32, type: String, body: String) {
        guard method == "GET" || method == "HEAD" else { return (405, "text/plain", "use GET\n") }
        guard path == "/metrics" else { return (404, "text/plain", "see /metrics\n") }
        let isOpenMetrics: Bool = accept.contains("application/openmetrics-text")
        do {
            let snapshot: NodeSnapshot = try NodeSnapshot(ControlClient(path: controlSocket))
            return (
                200,
                isOpenMetrics
                    ? "application/openmetrics-text; version=1.0.0" : "text/plain; version=0.0.4",
                Metrics(snapshot, isOpenMetrics: isOpenMetrics).text
            )
        } catch {
            return (503, "text/plain", error.message + "\n")
        }
    }
}

extension Invocation {
    /// Returns the option's address; a bare port or `localhost:PORT` means loopback.
    func address(_ name: String) throws(Failure) -> SocketAddress? {
        guard let text = value(name) else { return nil }
        let port: UInt16? = UInt16(text.trimmingPrefix("localhost:"))
        guard
            let address = port.map({ SocketAddress(127, 0, 0, 1, port: $0) })
                ?? SocketAddress(text),
            address.port != 0
        else {
            throw .usage(
                "\(name) takes a port or an address such as 192.168.1.20:9000, not '\(text)'",
                command: command.name
            )
        }
        return address
    }
}
