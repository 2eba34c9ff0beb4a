import Huddle
import HuddleClient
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
    let ifRange: String
    /// The modification time of an uploaded file, in seconds since 1970.
    let modified: Int64?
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
    /// No bytes end a body of unknown length, and an error closes the connection.
    typealias Reader = (UInt64) throws -> ArraySlice<UInt8>?

    var status: UInt32 = 200
    var headers: [String: String]
    /// `nil` if it is not known in advance.
    var length: UInt64?
    var read: Reader
}

extension HTTPResponse {
    package init(_ status: UInt32, type: String = "text/plain", text: String) {
        self.init(status, type: type + "; charset=utf-8", bytes: Array(text.utf8))
    }

    init(_ status: UInt32, type: String, bytes: [UInt8]) {
        self.init(status: status, headers: ["Content-Type": type], length: UInt64(bytes.count)) {
            bytes[Int($0)...]
        }
    }

    init(_ status: UInt32 = 200, json: JSON) {
        self.init(status, type: "application/json", text: json.description)
    }

    /// A download whose length is not known in advance.
    init(file name: String, type: String, read: @escaping Reader) {
        let encoded: String = FilePath.percentEncode(Array(name.utf8), keeping: "-._")
        self.init(
            headers: [
                "Content-Type": type,
                "Content-Disposition": "attachment; filename*=UTF-8''\(encoded)",
            ],
            read: read
        )
    }

    /// A download of `size` bytes, or the part of it that the request asks for (RFC 9110, section 14).
    ///
    /// `version` differs for different bytes.
    init(
        file name: String,
        type: String = "application/octet-stream",
        size: UInt64,
        version: String,
        for request: HTTPRequest,
        read: @escaping Reader
    ) {
        let tag: String = "\"\(version)\""
        let isCurrent: Bool = request.method == "GET" && ["", tag].contains(request.ifRange)
        let part: Range<UInt64>? = isCurrent ? Self.range(request.range, size: size) : nil
        guard part?.isEmpty != true else {
            self.init(416, text: "")
            headers["Content-Range"] = "bytes */\(size)"
            return
        }
        self.init(file: name, type: type) { try read((part?.lowerBound ?? 0) + $0) }
        headers.merge(["Accept-Ranges": "bytes", "ETag": tag]) { $1 }
        length = part.map { UInt64($0.count) } ?? size
        guard let part else { return }
        status = 206
        headers["Content-Range"] = "bytes \(part.lowerBound)-\(part.upperBound - 1)/\(size)"
    }

    /// The bytes that a `Range` header asks for; none if it cannot be satisfied.
    ///
    /// Returns `nil` for a header that is ignored: an absent or invalid one, another unit, or several ranges.
    static func range(_ header: String, size: UInt64) -> Range<UInt64>? {
        guard let match = header.lowercased().wholeMatch(of: /bytes=\s*([0-9]*)-([0-9]*)\s*/),
            !(match.1.isEmpty && (match.2.isEmpty || size == 0))
        else { return nil }
        let (first, last): (UInt64, UInt64) = (UInt64(match.1) ?? .max, UInt64(match.2) ?? .max)
        if match.1.isEmpty { return size - min(last, size)..<size }
        return last < first ? nil : min(first, size)..<(last < size ? last + 1 : size)
    }
}
