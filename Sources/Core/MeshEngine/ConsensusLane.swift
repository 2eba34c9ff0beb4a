import MeshConsensus
import MeshTransport
import MeshWire

/// Carries the consensus messages for one peer, as datagrams or on reliable channel 0.
///
/// Datagrams bypass congestion control, so large messages and bursts use the channel. Consensus retries
/// whatever is not answered; the lane drops the retries of what the channel is still delivering.
struct ConsensusLane: Sendable {
    static let channel: ChannelNumber = 0
    /// The bytes of commands and log entries that may leave as datagrams in one round trip.
    private static let burstBytes: Int = 3000
    private static let longestHold: Duration = .seconds(10)

    /// The time for one byte on the slowest link that is provided for, 128 kbit/s.
    private static let slowestByte: Duration = .nanoseconds(62_500)

    /// The transfers on the channel, with the bytes queued up to each; its queue limit bounds them.
    private var inFlight:
        [SendToken: (transfer: Transfer, start: Instant, bytes: Int, queued: Int)] = [:]
    private var queuedBytes: Int = 0
    /// Until when the retries of each transfer are dropped.
    private var holds: [Transfer: Instant] = [:]
    private var burst: (bytes: Int, end: Instant) = (0, .zero)

    /// Returns `false` if the channel has refused the message.
    mutating func send(_ message: OutgoingMessage, endpoint: inout Endpoint, now: Instant) -> Bool {
        let peer: NodeID = message.to.nodeID
        if let transfer = message.transfer {
            guard holds[transfer] ?? now <= now else { return true }
            if now >= burst.end {
                // order: filtering does not depend on it
                holds = holds.filter { $0.value > now }
                burst = (0, now + (endpoint.roundTripTimeout(to: peer) ?? .zero) + .milliseconds(1))
            }
            burst.bytes += message.bytes.count
            if message.isLarge || burst.bytes > Self.burstBytes {
                return enqueue(message, transfer, endpoint: &endpoint, now: now)
            }
        }
        endpoint.sendControl(machine: .consensus, message.bytes, to: peer)
        return true
    }

    /// Takes the outcome of a message on the channel, and returns its transfer if it was not delivered.
    mutating func finish(_ token: SendToken, _ outcome: SendOutcome, now: Instant) -> Transfer? {
        guard let (transfer, start, bytes, queued) = inFlight.removeValue(forKey: token) else {
            return nil
        }
        queuedBytes -= bytes
        // Any longer delay was an outage or a pause, which says nothing about the link's rate.
        let time: Duration = min(now - start, Self.slowestByte * queued)
        // The leader needs time of the same order to pass a command on to its followers.
        let isHeld: Bool = outcome == .delivered && transfer.awaitsCommit
        holds[transfer] = isHeld ? now + min(time * 4, Self.longestHold) : nil
        return outcome == .delivered ? nil : transfer
    }

    private mutating func enqueue(
        _ message: OutgoingMessage,
        _ transfer: Transfer,
        endpoint: inout Endpoint,
        now: Instant
    ) -> Bool {
        let options: SendOptions = SendOptions(
            isOrdered: false,
            expires: now + .seconds(60),
            acknowledgesAtOnce: true
        )
        guard
            let token = try? endpoint.send(
                message.bytes,
                on: Self.channel,
                to: message.to.nodeID,
                options: options,
                now: now
            )
        else { return false }
        queuedBytes += message.bytes.count
        inFlight[token] = (transfer, now, message.bytes.count, queuedBytes)
        holds[transfer] = now + .seconds(60)
        return true
    }
}
