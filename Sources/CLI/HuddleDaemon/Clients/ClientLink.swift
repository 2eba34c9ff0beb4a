package import Huddle
package import HuddleClient

/// What a daemon tells a client.
package enum ClientOutput: Sendable {
    package typealias Body = any Encodable & Sendable

    case response(RequestTag, Body?)
    /// The response to a call.
    case reply(RequestTag, Message)
    case failure(RequestTag, ControlFailure)
    case event(EventKind, Body)
    /// The `posted` event: the posts of the first `count` messages have an outcome, except for those `pending`.
    ///
    /// So many of the others are still `queued` for a silent member.
    case posted(count: Int, pending: [Int], queued: Int)
    /// Sent only while the link ``ClientLink/isDrained``.
    case messages([Message], MessageHeading)
}

/// What the events of some messages have in common.
package struct MessageHeading: Sendable {
    package let subscription: Int
    /// Whether somebody waits for their acknowledgment.
    package let isAwaited: Bool
    package let namesChannel: Bool
    package let isBatched: Bool
}

/// The way from a daemon to one client: a socket, or a simulated program.
///
/// It is called on the node's thread.
package protocol ClientLink: Sendable {
    /// Whether the client has taken all output; ``Client/didDrain()`` reports a change to that.
    var isDrained: Bool { get }
    /// Whether the client has gone.
    var isOver: Bool { get }

    func send(_ output: ClientOutput)
    /// Stops or resumes the reading of requests.
    func setPaused(_ isPaused: Bool)
    /// Called after requests have started that a client left behind when it went.
    func closeIfOver()
}
