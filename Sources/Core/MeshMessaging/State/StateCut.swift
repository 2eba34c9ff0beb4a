import MeshTransport
import MeshWire

/// The messages that a snapshot contains, as ranges of sequence numbers in each flow.
///
/// A message that the provider missed is a gap. Beyond the limits, the oldest ranges are forgotten, so
/// that a message may be repeated but is never lost.
package struct StateCut: Hashable, Sendable {
    private static let rangesPerFlow: Int = 256
    private static let rangeLimit: Int = 65_536

    /// Each flow's ranges are sorted, and neither overlap nor touch.
    private var flows: [Flow: [ClosedRange<UInt64>]] = [:]
    private var rangeCount: Int = 0

    package init() {}

    package func covers(_ batch: MessageBatch) -> Bool {
        !flows.isEmpty
            && flows[batch.header.flow]?.contains { $0.contains(batch.envelope.sequence) } == true
    }

    package mutating func include(_ flow: Flow, _ new: ClosedRange<UInt64>) {
        guard flow.channel.lane == .reliable, flow.channel.isForApplication,
            rangeCount < Self.rangeLimit || flows[flow] != nil
        else { return }
        let growth: Int = Self.insert(
            new,
            into: &flows[flow, default: []],
            mayGrow: rangeCount < Self.rangeLimit
        )
        rangeCount += growth
    }

    mutating func retainSenders(where isRetained: (ParticipantID) -> Bool) {
        flows = flows.filter { isRetained($0.key.source) }
        // order: a sum does not depend on it
        rangeCount = flows.values.reduce(0) { $0 + $1.count }
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        while reader.remaining > 0 {
            let flow = try Flow(reading: &reader)
            for _ in 0..<(try reader.readCount(limit: Self.rangesPerFlow)) {
                let first: UInt64 = try reader.readVariable()
                let extent: UInt64 = try reader.readVariable()
                guard first + extent <= VariableInteger.maximum else {
                    throw .invalid(at: reader.offset)
                }
                include(flow, first...first + extent)
            }
        }
    }

    func encode(into writer: inout ByteWriter) {
        // order: sorted below
        let entries: [[UInt8]] = flows.map { flow, ranges in
            var entry = ByteWriter()
            flow.encode(into: &entry)
            entry.writeCount(ranges.count)
            for range in ranges {
                entry.writeVariable(range.lowerBound)
                entry.writeVariable(range.upperBound - range.lowerBound)
            }
            return entry.bytes
        }
        for entry in entries.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            writer.write(entry)
        }
    }

    /// Returns the change in the number of ranges.
    private static func insert(
        _ new: ClosedRange<UInt64>,
        into ranges: inout [ClosedRange<UInt64>],
        mayGrow: Bool
    ) -> Int {
        let count: Int = ranges.count
        if let last = ranges.last, last.upperBound + 1 == new.lowerBound {
            ranges[count - 1] = last.lowerBound...new.upperBound
            return 0
        }
        let start: Int = (ranges.lastIndex { $0.upperBound + 1 < new.lowerBound } ?? -1) + 1
        let end: Int = ranges[start...].firstIndex { $0.lowerBound > new.upperBound + 1 } ?? count
        let merged: ClosedRange<UInt64> = ranges[start..<end].reduce(new) {
            min($0.lowerBound, $1.lowerBound)...max($0.upperBound, $1.upperBound)
        }
        ranges.replaceSubrange(start..<end, with: CollectionOfOne(merged))
        if ranges.count > (mayGrow ? rangesPerFlow : count) { ranges.removeFirst() }
        return ranges.count - count
    }
}
