import Huddle
import HuddleClient
import HuddleConsole
import HuddleWeb
import MeshWire

/// Serves `/metrics` over HTTP, from the replies of the control socket.
struct MetricsServer {
    private let server: HTTPServer

    init(_ address: SocketAddress, controlSocket: @escaping @Sendable () -> String) throws(Failure)
    {
        do {
            server = try HTTPServer(address, idleSeconds: 10) {
                .response(Self.respond(to: $0, controlSocket: controlSocket()))
            }
        } catch {
            throw Failure("metrics", "cannot serve metrics: \(error.message)")
        }
    }

    private static func respond(to request: HTTPRequest, controlSocket: String) -> HTTPResponse {
        guard ["GET", "HEAD"].contains(request.method) else {
            return HTTPResponse(405, text: "use GET\n")
        }
        guard request.path == "/metrics" else { return HTTPResponse(404, text: "see /metrics\n") }
        let isOpenMetrics: Bool = request.accept.contains("application/openmetrics-text")
        do {
            let snapshot: NodeSnapshot = try NodeSnapshot(ControlClient(path: controlSocket))
            return HTTPResponse(
                200,
                type: isOpenMetrics
                    ? "application/openmetrics-text; version=1.0.0" : "text/plain; version=0.0.4",
                text: Metrics(snapshot, isOpenMetrics: isOpenMetrics).text
            )
        } catch {
            return HTTPResponse(503, text: error.message + "\n")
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
