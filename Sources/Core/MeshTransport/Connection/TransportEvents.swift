import MeshWire

/// The one queue into which an endpoint and all of its connections put their events.
package final class TransportEvents {
    private var queue: EventQueue<PeerMessage, EndpointEvent> = EventQueue()

    var isEmpty: Bool { queue.isEmpty }

    func append(_ event: consuming EndpointEvent) { queue.append(event) }

    @inline(__always)
    func append(message: consuming PeerMessage) { queue.append(message: message) }

    func isMessageNext(above channel: ChannelNumber) -> Bool {
        queue.isMessageNext && queue.messages[0].message.channel > channel
    }

    /// Takes the oldest event, which must be a message.
    func removeMessage() -> PeerMessage { queue.removeMessage() }

    func next() -> EndpointEvent? {
        guard queue.isMessageNext else { return queue.popEvent() }
        let next: PeerMessage = removeMessage()
        return .connection(next.peer, .received(next.message))
    }
}

/// Takes what the lanes have for the layer above, and for the peer.
final class LaneOutput {
    let frames: ControlFrames = ControlFrames()
    let events: TransportEvents
    private let peer: NodeID

    init(peer: NodeID = .zero, events: TransportEvents? = nil) {
        (self.peer, self.events) = (peer, events ?? TransportEvents())
    }

    func emit(_ event: ConnectionEvent) { events.append(.connection(peer, event)) }

    @inline(__always)
    func deliver(_ message: consuming ReceivedMessage) {
        events.append(message: PeerMessage(peer: peer, message: message))
    }

    /// Takes the oldest event from a queue that no other connection shares.
    func nextEvent() -> ConnectionEvent? {
        if case .connection(_, let event)? = events.next() { event } else { nil }
    }
}
