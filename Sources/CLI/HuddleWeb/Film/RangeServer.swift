package import Huddle
package import HuddleConsole
import MeshStore
import MeshWire

/// Serves streams to mpv or ffmpeg over HTTP on loopback, each under a random path.
package struct RangeServer {
    package let urls: [String]
    private let server: HTTPServer

    package init(_ streams: [ContentStream]) throws(Failure) {
        let tokens: [String] = streams.map { _ in randomToken() }
        let served: [String: ContentStream] = Dictionary(uniqueKeysWithValues: zip(tokens, streams))
        server = try HTTPServer(SocketAddress(127, 0, 0, 1, port: 0), idleSeconds: 0) { request in
            let stream: ContentStream? = served[
                String(request.path.dropFirst().prefix { $0 != "/" })
            ]
            return .response(stream?.response(to: request) ?? HTTPResponse(404, text: ""))
        }
        urls = zip(tokens, streams).map { [port = server.port] token, stream in
            let name: String = FilePath.percentEncode(
                Array(stream.attachment.name.utf8),
                keeping: "-._"
            )
            return "http://127.0.0.1:\(port)/\(token)/\(name)"
        }
    }
}

extension ContentStream {
    func response(
        to request: HTTPRequest,
        type: String = "application/octet-stream"
    ) -> HTTPResponse {
        HTTPResponse(
            file: attachment.name,
            type: type,
            size: attachment.size,
            version: String(attachment.content.words.0, radix: 16),
            for: request,
            read: read
        )
    }
}
