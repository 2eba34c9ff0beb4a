import MeshConsensus
import MeshWire

/// One or more ``ValueRecord``s in the order of their keys.
///
/// The records stay encoded. That takes less memory than objects, and the same bytes go to the disk
/// and to peers.
final class ValuePage: Page {
    private struct Mark {
        let start: UInt32
        let cost: UInt32
    }

    let bytes: [UInt8]
    let digest: Digest
    let totals: ValueTotals
    let hasPendingVersions: Bool
    private let marks: [Mark]

    init(_ records: ArraySlice<ValueRecord>, digest: ([UInt8]) -> Digest) {
        assert(!records.isEmpty)
        var writer: ByteWriter = ByteWriter(capacity: records.reduce(0) { $0 + $1.byteCount })
        var totals: ValueTotals = .zero
        marks = records.map { record in
            let start: Int = writer.count
            record.encode(into: &writer)
            totals += ValueTotals(cost: record.cost, isEphemeral: record.isEphemeral)
            return Mark(start: UInt32(start), cost: UInt32(record.cost))
        }
        bytes = writer.bytes
        self.digest = digest(writer.bytes)
        self.totals = totals
        hasPendingVersions = records.contains(where: \.isPending)
    }

    convenience init(decoding bytes: [UInt8], digest: ([UInt8]) -> Digest) throws(WireError) {
        guard bytes.count <= ConsensusLimits.entriesBytes else {
            throw .overLimit(UInt64(bytes.count), at: 0)
        }
        var reader: ByteReader = ByteReader(bytes.raw)
        var records: [ValueRecord] = []
        repeat {
            let start: Int = reader.offset
            let entry: ValueTable.Entry = try ValueRecord.read(&reader)
            let cost: Int = ValueTable.cost(entry.key, entry.value.content)
            let record = ValueRecord(
                in: bytes,
                range: start..<reader.offset,
                cost: cost,
                stamp: .zero
            )
            guard records.last?.key.lexicographicallyPrecedes(record.key) ?? true else {
                throw .invalid(at: start)
            }
            records.append(record)
        } while reader.remaining > 0
        self.init(records[...], digest: digest)
    }

    var count: Int { marks.count }

    func key(at index: Int) -> ArraySlice<UInt8> {
        ValueRecord.key(in: bytes, at: Int(marks[index].start))
    }

    /// Returns the index of the first key that does not precede `key`.
    func lowerBound(of key: ArraySlice<UInt8>) -> Int {
        marks.partitionPoint {
            !ValueRecord.key(in: bytes, at: Int($0.start)).lexicographicallyPrecedes(key)
        }
    }

    func record(at index: Int, stamp: Position) -> ValueRecord {
        let end: Int = index + 1 < marks.count ? Int(marks[index + 1].start) : bytes.count
        return ValueRecord(
            in: bytes,
            range: Int(marks[index].start)..<end,
            cost: Int(marks[index].cost),
            stamp: stamp
        )
    }
}

/// A page as a table refers to it.
struct StampedPage: Sendable {
    let page: ValuePage
    /// The version of its pending records; zero until they are committed, and if it has none.
    var stamp: Position = .zero

    var records: [ValueRecord] { (0..<page.count).map { self[$0] } }

    subscript(index: Int) -> ValueRecord { page.record(at: index, stamp: stamp) }

    func isSame(as other: StampedPage) -> Bool {
        page.digest == other.page.digest && stamp == other.stamp
    }
}
