import MeshConsensus
import MeshWire

/// One or more ``ValueRecord``s in the order of their keys.
///
/// The records stay encoded. That takes less memory than objects, and the same bytes go to the disk
/// and to peers.
final class ValuePage: Page {
    private struct Mark {
        var start: UInt32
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
            totals += record.totals
            return Mark(start: UInt32(start), cost: UInt32(record.cost))
        }
        bytes = writer.bytes
        self.digest = digest(writer.bytes)
        self.totals = totals
        hasPendingVersions = records.contains(where: \.isPending)
    }

    /// Copies a page, with `record` in place of none or one of its records.
    init(
        _ page: ValuePage,
        replacing range: Range<Int>,
        with record: ValueRecord,
        digest: ([UInt8]) -> Digest
    ) {
        assert(range.count <= 1 && !page.hasPendingVersions)
        let old: Range<Int> = page.offsets(of: range)
        let growth: Int = record.byteCount - old.count
        var writer: ByteWriter = ByteWriter(capacity: page.bytes.count + growth)
        let source: [UInt8] = page.bytes
        writer.write(source.raw.extracting(0..<old.lowerBound))
        record.encode(into: &writer)
        writer.write(source.raw.extracting(old.upperBound..<source.count))
        var marks: [Mark] = page.marks
        let mark: Mark = Mark(start: UInt32(old.lowerBound), cost: UInt32(record.cost))
        if range.isEmpty { marks.insert(mark, at: range.lowerBound) }
        marks[range.lowerBound] = mark
        for index in range.lowerBound + 1..<marks.count {
            marks[index].start = UInt32(Int(marks[index].start) + growth)
        }
        self.marks = marks
        bytes = writer.bytes
        self.digest = digest(writer.bytes)
        totals =
            page.totals + record.totals
            - (range.isEmpty ? .zero : page.record(at: range.lowerBound, stamp: .zero).totals)
        hasPendingVersions = record.isPending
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

    /// Returns the index of a key's record, or an empty range where that would be.
    func indices(of key: ArraySlice<UInt8>) -> Range<Int> {
        let index: Int = lowerBound(of: key)
        return index..<(index < count && self.key(at: index) == key ? index + 1 : index)
    }

    /// Returns where consecutive records are in ``bytes``.
    func offsets(of indices: Range<Int>) -> Range<Int> {
        func offset(_ index: Int) -> Int { index < count ? Int(marks[index].start) : bytes.count }
        return offset(indices.lowerBound)..<offset(indices.upperBound)
    }

    func record(at index: Int, stamp: Position) -> ValueRecord {
        ValueRecord(
            in: bytes,
            range: offsets(of: index..<index + 1),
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
