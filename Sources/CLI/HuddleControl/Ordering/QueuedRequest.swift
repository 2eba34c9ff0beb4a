import Huddle
import MeshWire

/// A decoded request that waits for its turn.
struct QueuedRequest {
    enum Body {
        case message(MessageRequest)
        case other(Request)
    }

    /// The `id` that the response repeats.
    let id: JSON?
    let body: Body
    let arrival: Instant
    /// The size of its line and payloads.
    let byteCount: Int

    init(_ frame: ControlConnection.Frame, arrival: Instant) throws {
        (id, self.arrival) = (frame.json["id"], arrival)
        byteCount = frame.payloads.reduce(frame.line.count) { $0 + $1.count + 64 }
        if let request = try MessageRequest(frame.json, payloads: frame.payloads) {
            body = .message(request)
        } else {
            body = .other(try Request(line: frame.line, json: frame.json))
        }
    }

    var scope: RequestScope {
        switch body {
        case .message(.subscription(.acknowledge)): .node
        case .message: .room
        case .other(let request): request.scope
        }
    }
}
