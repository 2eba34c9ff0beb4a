import MeshTransport
import MeshWire

/// A connection to one incarnation of another node, and the streams that use it.
final class Peer {
    let process: ProcessID
    /// Whether the transport has received nothing for a second.
    var isSilent: Bool = false
    /// When a stream last got a transport channel.
    var lastOpening: Instant = .zero
    var incoming: [ChannelNumber: IncomingStream] = [:] { didSet { recent = nil } }
    var outgoing: [ChannelNumber: OutgoingStream] = [:]

    /// Acknowledgments have their own transport channel, which has no name and needs no credit.
    private let controlChannel: ChannelNumber
    private var recent: (number: ChannelNumber, stream: IncomingStream)?
    private var acknowledgments: ByteWriter = ByteWriter()

    init?(_ process: ProcessID, endpoint: inout Endpoint) {
        guard let channel = try? endpoint.openChannel(to: process.nodeID, name: [], class: .control)
        else { return nil }
        self.process = process
        controlChannel = channel
    }

    /// Returns an incoming stream, without hashing while one is busy.
    func stream(on number: ChannelNumber) -> IncomingStream? {
        if recent?.number != number { recent = incoming[number].map { (number, $0) } }
        return recent?.stream
    }

    func enqueue(_ acknowledgment: Acknowledgment, in context: Context) {
        if acknowledgments.bytes.isEmpty { context.unflushed.append(self) }
        // Only a peer that keeps sending without ever receiving can reach this limit.
        guard acknowledgments.bytes.count < FlowControl.maximumWindow else { return }
        acknowledgment.encode(into: &acknowledgments)
    }

    /// Sends the queued acknowledgments, or keeps them and returns `false` if the transport is full.
    func flush(endpoint: inout Endpoint, now: Instant) -> Bool {
        let token: SendToken? = try? endpoint.send(
            acknowledgments.bytes,
            on: controlChannel,
            to: process.nodeID,
            options: SendOptions(reportsOutcome: false),
            now: now
        )
        if token != nil { acknowledgments = ByteWriter() }
        return token != nil
    }
}
