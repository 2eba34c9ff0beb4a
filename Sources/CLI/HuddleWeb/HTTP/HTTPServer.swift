import CMicrohttpd
import Glibc
import Huddle
import HuddleClient
package import HuddleConsole
package import MeshWire
import Synchronization

/// An HTTP server on libmicrohttpd.
///
/// Each connection has a thread, so handlers may block.
/// Its pointers are safe because the library calls back only until `deinit` has stopped it, and
/// releases each reply and body once.
@safe
package final class HTTPServer {
    package typealias Handler = @Sendable (HTTPRequest) -> HTTPReply

    private final class Box<Value> {
        let value: Value

        init(_ value: Value) { self.value = value }
    }

    private final class Body {
        private let read: HTTPResponse.Reader
        private let socket: Int32
        private var pending: ArraySlice<UInt8> = []

        init(_ read: @escaping HTTPResponse.Reader, socket: Int32) {
            (self.read, self.socket) = (read, socket)
        }

        /// Waits for the next bytes; returns none at the end, and `nil` after an error or a hang-up.
        func take(_ limit: Int, at offset: UInt64) -> ArraySlice<UInt8>? {
            while pending.isEmpty {
                let bytes: ArraySlice<UInt8>?
                do { bytes = try read(offset) } catch { return nil }
                if let bytes {
                    pending = bytes
                    break
                }
                if waitReadable([socket], within: .milliseconds(10))[0] { return nil }
            }
            defer { pending = pending.dropFirst(limit) }
            return pending.prefix(limit)
        }
    }

    /// What the library's callbacks share.
    private final class Context: Sendable {
        let handler: Handler
        /// The server's address, with its port once that is known.
        let address: Mutex<SocketAddress>
        let quota: Mutex<ConnectionQuota>

        init(_ handler: @escaping Handler, address: SocketAddress, quota: ConnectionQuota) {
            self.handler = handler
            self.address = Mutex(address)
            self.quota = Mutex(quota)
        }

        /// Runs on the thread that also closes sockets, so a displaced one is still open.
        func admit(_ peer: SocketAddress) -> Bool {
            let client: ConnectionQuota.Client = ConnectionQuota.Client(
                peer,
                server: address.withLock { $0 }
            )
            let decision: ConnectionQuota.Decision = quota.withLock { $0.admit(client) }
            if case .displace(let socket) = decision { shutdown(socket, Int32(SHUT_RDWR)) }
            return decision != .refuse
        }

        func handle(_ request: HTTPRequest, on socket: Int32) -> HTTPReply {
            let reply: HTTPReply = handler(request)
            if case .response(let response) = reply, response.status >= 400 { return reply }
            quota.withLock { $0.served(socket) }
            return reply
        }
    }

    private let context: Context
    private var daemon: OpaquePointer?

    var port: UInt16 { unsafe huddle_http_port(daemon) }

    /// Starts to serve.
    ///
    /// An `idleSeconds` of 0 keeps silent connections open; those without a successful request then give
    /// way to new ones. With `interface`, other machines can connect only through that interface.
    package init(
        _ address: SocketAddress,
        interface: String? = nil,
        certificate: TLSCertificate? = nil,
        idleSeconds: UInt32,
        handler: @escaping Handler
    ) throws(Failure) {
        let quota: ConnectionQuota = ConnectionQuota(displacesUnproven: idleSeconds == 0)
        context = Context(handler, address: address, quota: quota)
        let host: [UInt8] = address.addressBytes.suffix(address.isIPv4 ? 4 : 16)
        unsafe daemon = huddle_http_start(
            host,
            host.count,
            address.port,
            certificate?.chain ?? "",
            certificate?.key ?? "",
            idleSeconds,
            { context, connection, path, method, _, data, count, state in
                guard let context = unsafe context, let path = unsafe path,
                    let method = unsafe method, let count = unsafe count, let state = unsafe state
                else { return huddle_http_result(false) }
                guard let known = unsafe state.pointee else {
                    let request: HTTPRequest = unsafe HTTPServer.request(
                        String(cString: method),
                        String(cString: path),
                        on: connection
                    )
                    let reply: HTTPReply = unsafe Unmanaged<Context>.fromOpaque(context)
                        .takeUnretainedValue().handle(request, on: huddle_http_socket(connection))
                    // A response at this stage closes the connection without reading the body.
                    if case .response(let response) = reply, request.bodyBytes != 0 {
                        return unsafe HTTPServer.queue(response, on: connection)
                    }
                    unsafe state.pointee = Unmanaged.passRetained(Box(reply)).toOpaque()
                    return huddle_http_result(true)
                }
                let bytes: [UInt8] = unsafe Array(
                    UnsafeRawBufferPointer(start: data, count: count.pointee)
                )
                unsafe count.pointee = 0
                switch unsafe Unmanaged<Box<HTTPReply>>.fromOpaque(known).takeUnretainedValue()
                    .value
                {
                case .response(let response):
                    return unsafe HTTPServer.queue(response, on: connection)
                case .upload(_, let finish) where bytes.isEmpty:
                    return unsafe HTTPServer.queue(finish(), on: connection)
                case .upload(let write, _):
                    write(bytes)
                    return huddle_http_result(true)
                }
            },
            { _, _, state, _ in
                guard let known = unsafe state?.pointee else { return }
                unsafe Unmanaged<Box<HTTPReply>>.fromOpaque(known).release()
                unsafe state?.pointee = nil
            },
            { context, address, _ in
                guard let context = unsafe context else { return huddle_http_result(false) }
                let peer: huddle_http_address = unsafe huddle_http_decode(address)
                return huddle_http_result(
                    unsafe Unmanaged<Context>.fromOpaque(context).takeUnretainedValue().admit(
                        SocketAddress(high: peer.high, low: peer.low, port: peer.port)
                    )
                )
            },
            { context, connection, _, change in
                guard let context = unsafe context else { return }
                let socket: Int32 = unsafe huddle_http_socket(connection)
                unsafe Unmanaged<Context>.fromOpaque(context).takeUnretainedValue().quota.withLock {
                    if huddle_http_is_opened(change) {
                        $0.opened(socket)
                    } else {
                        $0.closed(socket)
                    }
                }
            },
            UInt32(ConnectionQuota.total),
            Unmanaged.passUnretained(context).toOpaque()
        )
        guard unsafe daemon != nil else {
            throw Failure("listen", "cannot listen at \(address): \(systemMessage(errno))")
        }
        context.address.withLock { [port] in $0 = address.with(port: port) }
        // Linux accepts a connection to any of its addresses on any interface. Before 5.7, only root
        // could prevent that.
        if let interface, unsafe !huddle_http_bind(daemon, interface), errno != EPERM {
            throw Failure("listen", "cannot listen on \(interface): \(systemMessage(errno))")
        }
    }

    deinit { if unsafe daemon != nil { unsafe MHD_stop_daemon(daemon) } }

    private static func request(
        _ method: String,
        _ path: String,
        on connection: OpaquePointer?
    ) -> HTTPRequest {
        func header(_ name: String) -> String {
            unsafe String(cString: huddle_http_header(connection, name))
        }
        return HTTPRequest(
            method: method,
            path: path,
            accept: header("Accept"),
            host: header("Host"),
            origin: header("Origin"),
            range: header("Range"),
            ifRange: header("If-Range"),
            modified: Int64(header("Huddle-Modified")),
            bodyBytes: header("Transfer-Encoding").isEmpty
                ? UInt64(header("Content-Length")) ?? 0 : nil,
            client: unsafe huddle_http_client(connection)
        )
    }

    private static func queue(_ response: HTTPResponse, on connection: OpaquePointer?) -> MHD_Result
    {
        let body: Body = Body(response.read, socket: unsafe huddle_http_socket(connection))
        let queued: OpaquePointer? = unsafe MHD_create_response_from_callback(
            response.length ?? UInt64.max,
            65_536,
            { context, offset, buffer, limit in
                guard let context = unsafe context,
                    let bytes = unsafe Unmanaged<Body>.fromOpaque(context).takeUnretainedValue()
                        .take(limit, at: offset)
                else { return -2 }
                unsafe bytes.withUnsafeBytes {
                    unsafe UnsafeMutableRawBufferPointer(start: buffer, count: limit).copyMemory(
                        from: $0
                    )
                }
                return bytes.isEmpty ? -1 : bytes.count
            },
            Unmanaged.passRetained(body).toOpaque(),
            { context in
                if let context = unsafe context {
                    unsafe Unmanaged<Body>.fromOpaque(context).release()
                }
            }
        )
        defer { unsafe MHD_destroy_response(queued) }
        for (name, value) in response.headers {
            unsafe MHD_add_response_header(queued, name, value)
        }
        return unsafe MHD_queue_response(connection, response.status, queued)
    }
}
