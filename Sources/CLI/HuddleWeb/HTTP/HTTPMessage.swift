import Huddle
import MeshStore

/// The head of a request.
///
/// A missing header is an empty string.
package struct HTTPRequest: Sendable {
    package let method: String
    /// Percent-decoded, without the query.
    package let path: String
    package let accept: String
    let host: String
    let origin: String
    let range: String
    /// `nil` for a chunked body, whose size is unknown.
    let bodyBytes: UInt64?
    /// The client's IPv4 address.
    let client: UInt32
}

/// What a handler does with a request.
package enum HTTPReply {
    case response(HTTPResponse)
    /// Takes the body piece by piece, then responds.
    case upload(write: ([UInt8]) -> Void, finish: () -> HTTPResponse)
}

/// A request that is refused, with a message for the user.
struct HTTPError: Error {
    let status: UInt32
    let message: String

    init(_ status: UInt32, _ message: String) { (self.status, self.message) = (status, message) }
}

package struct HTTPResponse {
    /// Returns bytes at an offset, or `nil` to be called again shortly.
    ///
    /// An error closes the connection.
    typealias Reader = (UInt64) throws -> ArraySlice<UInt8>?

    var status: UInt32 = 200
    var headers: [String: String]
    /// `nil` for an endless body.
    var length: UInt64?
    var read: Reader
}

extension HTTPResponse {
    package init(_ status: UInt32, type: String = "text/plain", text: String) {
        let bytes: [UInt8] = Array(text.utf8)
        self.init(
            status: status,
            headers: ["Content-Type": type + "; charset=utf-8"],
            length: UInt64(bytes.count)
        ) { bytes[Int($0)...] }
    }

    init(_ status: UInt32 = 200, json: JSON) {
        self.init(status, type: "application/json", text: json.description)
    }

    /// A download of `size` bytes, or the part of it that the request asks for.
    init(
        file name: String,
        type: String = "application/octet-stream",
        size: UInt64,
        for request: HTTPRequest,
        read: @escaping Reader
    ) {
        guard let range = Self.range(request.range, size: size) else {
            self.init(416, text: "")
            headers["Content-Range"] = "bytes */\(size)"
            return
        }
        let encoded: String = FilePath.percentEncode(Array(name.utf8), keeping: "-._")
        self.init(
            headers: [
                "Content-Type": type, "Accept-Ranges": "bytes",
                "Content-Disposition": "attachment; filename*=UTF-8''\(encoded)",
            ],
            length: UInt64(range.count)
        ) { try read(range.lowerBound + $0) }
        guard !request.range.isEmpty, !range.isEmpty else { return }
        status = 206
        headers["Content-Range"] = "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(size)"
    }

    /// The bytes that a `Range` header asks for; all of them without one, and `nil` if there are none.
    static func range(_ header: String, size: UInt64) -> Range<UInt64>? {
        guard let match = header.wholeMatch(of: /bytes=(\d*)-(\d*)/) else { return 0..<size }
        let last: UInt64 = min(UInt64(match.2) ?? size, size)
        let (start, end): (UInt64, UInt64) =
            match.1.isEmpty ? (size - last, size) : (UInt64(match.1) ?? size, min(last + 1, size))
        return start < end ? start..<end : nil
    }
}
