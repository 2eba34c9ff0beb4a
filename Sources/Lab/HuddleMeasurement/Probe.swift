import Huddle
import MeshWire

/// An echo request or its reply, as `huddle ping` and `huddle perf` exchange them.
struct Probe {
    enum Kind: UInt8 {
        case request
        /// A request whose reply carries the responder's counters.
        case requestCounters
        /// The same, which also asks the responder to send bulk data for a while.
        case requestLoad
        case reply
        /// A request whose reply carries a ``Probe/Status``.
        case requestStatus
    }

    /// One node's totals for the link to its peer.
    struct Counters {
        /// On that node's clock.
        var nanoseconds: Int64 = 0
        var receivedBytes: UInt64 = 0
        var retransmittedBytes: UInt64 = 0
    }

    /// What a node reports about its side of the link, in the place of the counters.
    struct Status {
        /// The directions, as that node sees them, in which it measures goodput with the requester.
        let loads: Set<ProbePlan.Load>
        let fast: FastTotals

        var counters: Counters {
            Counters(
                nanoseconds: (loads.contains(.send) ? 1 : 0) | (loads.contains(.receive) ? 2 : 0),
                receivedBytes: fast.offered,
                retransmittedBytes: fast.dropped
            )
        }
    }

    static let channel: String = "huddle.probe"
    static let loadChannel: String = "huddle.load"

    var kind: Kind
    let number: UInt64
    var counters: Counters = Counters()

    init(_ kind: Kind, number: UInt64) {
        self.kind = kind
        self.number = number
    }

    init(decoding bytes: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes.raw)
        guard let kind = Kind(rawValue: try reader.read()) else { throw .invalid(at: 0) }
        self.init(kind, number: try reader.read())
        counters = Counters(
            nanoseconds: Int64(bitPattern: try reader.read()),
            receivedBytes: try reader.read(),
            retransmittedBytes: try reader.read()
        )
    }

    /// Returns the probe, padded to `size` bytes.
    func encoded(size: Int) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: size)
        writer.write(kind.rawValue)
        writer.write(number)
        writer.write(UInt64(bitPattern: counters.nanoseconds))
        writer.write(counters.receivedBytes)
        writer.write(counters.retransmittedBytes)
        return writer.bytes + [UInt8](repeating: 0, count: max(0, size - writer.bytes.count))
    }
}

extension Probe.Status {
    init(_ counters: Probe.Counters) {
        var loads: Set<ProbePlan.Load> = []
        if counters.nanoseconds & 1 != 0 { loads.insert(.send) }
        if counters.nanoseconds & 2 != 0 { loads.insert(.receive) }
        self.init(
            loads: loads,
            fast: FastTotals(offered: counters.receivedBytes, dropped: counters.retransmittedBytes)
        )
    }
}
