import Huddle
import HuddleClient
import HuddleConsole

import MeshNet

import MeshWire
import Synchronization

/// Authorizes a listener's requests and dispatches them.
///
/// Every path begins with a token.
/// A cookie would be sent to all ports of the host, including other users' servers.
final class Router: Sendable {
    private static let actionBytes: UInt64 = 65_536
    private static let securityHeaders: [String: String] = [
        "Content-Security-Policy":
            "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' blob:; "
            + "media-src 'self' blob:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        "X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin",
        "Cross-Origin-Resource-Policy": "same-origin", "Cache-Control": "no-store",
    ]

    private let endpoint: WebEndpoint
    private let actions: Actions
    private let limiter: Mutex<TokenBucketTable<String>> = Mutex(
        TokenBucketTable(RateLimit(perSecond: 120, burst: 600), capacity: 4096)
    )

    init(_ endpoint: WebEndpoint, actions: Actions) {
        (self.endpoint, self.actions) = (endpoint, actions)
    }

    func handle(_ request: HTTPRequest) -> HTTPReply {
        do {
            return try route(request)
        } catch {
            return .response(Self.respond(to: request) { throw error })
        }
    }

    /// Turns an error into a response, and adds the headers that all responses have.
    private static func respond(
        to request: HTTPRequest,
        _ make: () throws -> HTTPResponse
    ) -> HTTPResponse {
        var response: HTTPResponse
        do {
            response = try make()
        } catch {
            let refusal: HTTPError =
                error as? HTTPError
                ?? (error as? Failure).map {
                    HTTPError($0.exit == ExitCode.usage ? 400 : 503, $0.message)
                }
                ?? HTTPError(503, "\(error)")
            response =
                request.accept.contains("text/html")
                ? HTTPResponse(refusal.status, text: "Huddle: \(refusal.message).\n")
                : HTTPResponse(refusal.status, json: ["error": .string(refusal.message)])
        }
        response.headers.merge(securityHeaders) { $1 }
        return response
    }

    private func route(_ request: HTTPRequest) throws -> HTTPReply {
        let parts: [String] = request.path.split(separator: "/", maxSplits: 3).map(String.init)
        let (token, route): (String, [String]) = (parts.first ?? "", Array(parts.dropFirst()))
        let role: AccessTokens.Role? = try? authenticate(token)
        // Guests behind one address do not share a budget, and a guess does not use up theirs.
        let client: String =
            role == nil || role == .visitor ? "\(request.client) \(role == nil)" : token
        let isRead: Bool = ["GET", "HEAD"].contains(request.method)
        let isUpload: Bool =
            route.count == 2 && route[0] == "upload" && role != nil && role != .visitor
        let cost: Int = isRead ? 1 : isUpload ? 4 : 20
        guard limiter.withLock({ $0.take(cost, for: client, now: SystemClock.now()) }) else {
            throw HTTPError(429, "too many requests; wait a few seconds")
        }
        try endpoint.checkOrigin(of: request)
        guard let role else { throw Self.invalidLink }
        if isRead {
            var response: HTTPResponse = Self.respond(to: request) {
                try get(route, request, as: role)
            }
            // Revoking a token also ends its streams and downloads.
            response.read = { [read = response.read] offset in
                let bytes: ArraySlice<UInt8>? = try read(offset)
                _ = try self.authenticate(token)
                return bytes
            }
            return .response(response)
        }
        guard request.method == "POST" else { throw HTTPError(405, "use GET or POST") }
        guard let size = request.bodyBytes else {
            throw HTTPError(411, "Content-Length is required")
        }
        func finish(_ perform: @escaping (AccessTokens.Role) throws -> JSON) -> () -> HTTPResponse {
            {
                Self.respond(to: request) {
                    HTTPResponse(json: try perform(self.authenticate(token)))
                }
            }
        }
        if isUpload {
            let upload: FileSpool.Upload = try actions.spool.beginUpload(
                name: route[1],
                size: size,
                modified: request.modified
            )
            return .upload(
                write: upload.write,
                finish: finish { try self.actions.offer(upload, as: $0) }
            )
        }
        guard route.count == 1 else { throw HTTPError(404, "there is no such action") }
        guard size <= Self.actionBytes else { throw HTTPError(413, "the request is too large") }
        var body: [UInt8] = []
        return .upload(
            write: { body += $0 },
            finish: finish { try self.actions.perform(route[0], body, as: $0) }
        )
    }

    private static let invalidLink: HTTPError = HTTPError(
        403,
        "this link is invalid or has expired; ask the host for a new one"
    )

    /// The owner's token works only on the owner's listener, and the others only on the guests'.
    private func authenticate(_ token: String) throws(HTTPError) -> AccessTokens.Role {
        guard let role = actions.access.tokens.withLock({ $0.authenticate(token) }),
            (role == .owner) == actions.monitor.isForOwner
        else { throw Self.invalidLink }
        return role
    }

    private func get(
        _ route: [String],
        _ request: HTTPRequest,
        as role: AccessTokens.Role
    ) throws -> HTTPResponse {
        if route.isEmpty, !request.path.hasSuffix("/") {
            var redirect: HTTPResponse = HTTPResponse(307, text: "")
            redirect.headers["Location"] = "/\(request.path.trimmingPrefix { $0 == "/" })/"
            return redirect
        }
        if route.count <= 1, let asset = WebAsset(route.first ?? "index.html") {
            return HTTPResponse(200, type: asset.type, text: asset.text)
        }
        switch (route.first, route.count) {
        case ("identity", 1):
            return HTTPResponse(json: [
                "role": role == .owner ? "owner" : role == .visitor ? "visitor" : "guest"
            ])
        case _ where role == .visitor: throw HTTPError(403, "join with a name first")
        case ("clock", 1):
            return HTTPResponse(json: .number(Double(SystemClock.now().nanoseconds) / 1e6))
        case ("events", 1):
            var sent: [String: String] = [:]
            return HTTPResponse(headers: ["Content-Type": "text/event-stream"]) {
                [feed = actions.monitor.feed] _ in
                ArraySlice(feed.events(after: &sent).utf8)
            }
        case ("upload", 3):
            // A browser does not show the refusal of a request whose body it is still sending.
            try actions.spool.checkUpload(name: route[2], size: UInt64(route[1]) ?? .max)
            return HTTPResponse(json: [:])
        case ("files", 2): return try actions.download(route[1], for: request)
        case ("film", 3):
            return try blocking { [actions] in try await actions.playback.media(route[1]) }
                .response(to: request, path: route[2])
        default: throw HTTPError(404, "there is no such page")
        }
    }
}
