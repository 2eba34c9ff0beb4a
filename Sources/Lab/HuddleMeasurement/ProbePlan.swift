import Huddle
package import HuddleClient

/// The fields of a `probe` request, which measures the link to one peer.
package struct ProbePlan: Codable, Sendable {
    package enum Lane: String, Codable, Sendable { case reliable, fast }

    /// The bulk data that this node sends or receives during the measurement.
    package enum Load: String, Codable, Sendable { case send, receive }

    package static let counts: ClosedRange<Int> = 1...1_000_000
    package static let sizes: ClosedRange<Int> = 33...16_384

    package let peer: String
    package var count: Int = 1
    package var intervalMilliseconds: Double = 1000
    package var size: Int = 64
    package var lane: Lane = .reliable
    package var load: Load?

    package init(peer: String) { self.peer = peer }

    /// How long a probe may take before it counts as lost.
    package var timeout: Duration { .seconds(lane == .fast ? 3 : 30) }

    var linkIsBusy: ControlFailure {
        ControlFailure(
            "busy",
            "another 'huddle perf' is filling the link \(load == .send ? "to" : "from") '\(peer)'",
            hint: "wait until it ends; it may run on either node",
            exit: 1
        )
    }

    package func validate() throws(ControlFailure) {
        guard (1...3_600_000).contains(intervalMilliseconds) else {
            throw .request("the interval must be from 1ms to 1h")
        }
        guard Self.counts.contains(count), Self.sizes.contains(size) else {
            throw .request("the count must be in \(Self.counts), and the size in \(Self.sizes)")
        }
    }
}

/// The outcome of one probe; the `sample` event.
package struct ProbeSample: Codable, Sendable {
    /// The totals of the bulk data so far.
    package struct Progress: Codable, Sendable {
        /// The receiver's clock when it had these `bytes`.
        package let seconds: Double
        package let bytes: UInt64
        package let retransmittedBytes: UInt64
    }

    package let sequence: Int
    /// When the probe was due to be sent.
    package let seconds: Double
    /// Counted from that time; `null` if the probe was lost.
    @Nullable package var rttMilliseconds: Double?
    package var progress: Progress?
    /// For a fast probe without a reply: how many such probes so far a sender dropped, at either end.
    package var droppedSoFar: Int?
}
