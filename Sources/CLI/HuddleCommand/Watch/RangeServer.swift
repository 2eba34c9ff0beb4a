import CMicrohttpd
import Glibc
import Huddle
import HuddleConsole
import MeshStore
import Synchronization

/// Serves streams to the player over HTTP on loopback, each under a random path.
///
/// Its pointers are safe because the library calls back only until `deinit` has stopped it, and
/// releases each `Body` once.
@safe
final class RangeServer {
    private final class Body {
        let stream: ContentStream
        let start: UInt64
        let socket: Int32

        init(_ stream: ContentStream, from start: UInt64, socket: Int32) {
            (self.stream, self.start, self.socket) = (stream, start, socket)
        }

        /// Waits for the bytes at a position; returns `nil` once the player has hung up.
        func read(at position: UInt64) -> ArraySlice<UInt8>? {
            while true {
                do {
                    if let bytes = try stream.read(at: start + position) { return bytes }
                } catch {
                    return nil
                }
                if waitReadable([socket], within: .milliseconds(10))[0] { return nil }
            }
        }
    }

    private let streams: Mutex<[String: ContentStream]> = Mutex([:])
    private var daemon: OpaquePointer?

    init() throws(Failure) {
        unsafe daemon = huddle_http_start(
            [127, 0, 0, 1],
            4,
            0,
            true,
            { context, connection, path, _, _, _, _, _ in
                guard let context = unsafe context, let path = unsafe path else {
                    return unsafe huddle_http_respond(connection, 400, "text/plain", "")
                }
                return unsafe Unmanaged<RangeServer>.fromOpaque(context).takeUnretainedValue()
                    .respond(to: String(cString: path), on: connection)
            },
            Unmanaged.passUnretained(self).toOpaque()
        )
        guard unsafe daemon != nil else {
            throw Failure("system", "cannot serve the film to the player: \(systemMessage(errno))")
        }
    }

    deinit { unsafe MHD_stop_daemon(daemon) }

    /// Serves these streams in place of the previous ones, and returns their URLs.
    func serve(_ new: [ContentStream]) -> [String] {
        let tokens: [String] = new.map { _ in
            (0..<2).map { _ in String(UInt64.random(in: 0...UInt64.max), radix: 16) }.joined()
        }
        streams.withLock { $0 = Dictionary(uniqueKeysWithValues: zip(tokens, new)) }
        return zip(tokens, new).map { token, stream in
            let name: String = FilePath.percentEncode(
                Array(stream.attachment.name.utf8),
                keeping: "-._"
            )
            return "http://127.0.0.1:\(unsafe huddle_http_port(daemon))/\(token)/\(name)"
        }
    }

    /// The bytes that a `Range` header asks for; all of them without one, and `nil` if there are none.
    static func range(_ header: String, size: UInt64) -> Range<UInt64>? {
        guard let match = header.wholeMatch(of: /bytes=(\d*)-(\d*)/) else { return 0..<size }
        let last: UInt64 = min(UInt64(match.2) ?? size, size)
        let (start, end): (UInt64, UInt64) =
            match.1.isEmpty ? (size - last, size) : (UInt64(match.1) ?? size, min(last + 1, size))
        return start < end ? start..<end : nil
    }

    private func respond(to path: String, on connection: OpaquePointer?) -> MHD_Result {
        let token: String = String(path.dropFirst().prefix { $0 != "/" })
        guard let stream = streams.withLock({ $0[token] }) else {
            return unsafe huddle_http_respond(connection, 404, "text/plain", "")
        }
        let (header, size) = (
            unsafe String(cString: huddle_http_header(connection, "Range")), stream.attachment.size
        )
        guard let range = Self.range(header, size: size) else {
            return unsafe huddle_http_respond(connection, 416, "text/plain", "")
        }
        let body: Body = Body(
            stream,
            from: range.lowerBound,
            socket: unsafe huddle_http_socket(connection)
        )
        let response: OpaquePointer? = unsafe MHD_create_response_from_callback(
            UInt64(range.count),
            65_536,
            { context, position, buffer, limit in
                guard let context = unsafe context,
                    let bytes = unsafe Unmanaged<Body>.fromOpaque(context).takeUnretainedValue()
                        .read(at: position)
                else { return -2 }
                unsafe UnsafeMutableRawBufferPointer(start: buffer, count: limit).copyBytes(
                    from: bytes.prefix(limit)
                )
                return min(bytes.count, limit)
            },
            Unmanaged.passRetained(body).toOpaque(),
            { context in
                if let context = unsafe context {
                    unsafe Unmanaged<Body>.fromOpaque(context).release()
                }
            }
        )
        defer { unsafe MHD_destroy_response(response) }
        unsafe MHD_add_response_header(response, "Accept-Ranges", "bytes")
        let isPartial: Bool = !header.isEmpty && !range.isEmpty
        if isPartial {
            unsafe MHD_add_response_header(
                response,
                "Content-Range",
                "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(size)"
            )
        }
        return unsafe MHD_queue_response(connection, isPartial ? 206 : 200, response)
    }
}
