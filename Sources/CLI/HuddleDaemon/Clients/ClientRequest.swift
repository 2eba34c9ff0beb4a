import Huddle
package import HuddleClient

/// What a response repeats of its request.
package struct RequestTag: Sendable {
    package let id: JSON?

    package init(id: JSON?) { self.id = id }
}

/// A decoded request of a client.
package struct ClientRequest: Sendable {
    package enum Body: Sendable {
        case message(MessageRequest)
        case other(Request)
    }

    package let tag: RequestTag
    package let body: Body
    /// The size of its line and payloads.
    let byteCount: Int

    package init(_ body: Body, tag: RequestTag, byteCount: Int) {
        (self.body, self.tag, self.byteCount) = (body, tag, byteCount)
    }

    /// Whether it waits for a node that is starting, and is refused by one that is stopping.
    var needsRoom: Bool {
        switch body {
        case .other(.down), .other(.leaveRoom), .other(.releaseLock): false
        default: scope == .room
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
