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
    /// The highest channel number of each reliable incoming stream, including recently closed ones.
    private var newestChannels: [StreamHeader: ChannelNumber] = [:]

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

    /// Records the channel of a reliable stream, and returns the one that it replaces.
    ///
    /// Numbers only grow, so this is the given channel itself if its replacement has arrived first.
    func replaceChannel(of header: StreamHeader, with number: ChannelNumber) -> ChannelNumber? {
        if newestChannels.count >= 4 * Limits.channels {
            // order: the values are sorted
            let cutoff: ChannelNumber = newestChannels.values.sorted()[2 * Limits.channels]
            // order: filtering does not depend on it
            newestChannels = newestChannels.filter { $1 >= cutoff || incoming[$1] != nil }
        }
        let known: ChannelNumber? = newestChannels[header]
        newestChannels[header] = max(known ?? number, number)
        return known.map { min($0, number) }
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
