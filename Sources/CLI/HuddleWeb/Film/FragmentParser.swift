/// Cuts ffmpeg's fragmented MP4 into its header and fragments (ISO/IEC 14496-12).
struct FragmentParser {
    struct Fragment {
        /// The decoding time of its first sample, in seconds.
        let start: Double
        /// Whether playback can begin with it.
        let isKey: Bool
        let bytes: [UInt8]
    }

    private typealias Bytes = ArraySlice<UInt8>

    /// The ticks per second of all tracks.
    static let timescale: Int = 48_000
    private static let fragmentLimit: Int = 48 << 20

    private(set) var header: [UInt8] = []
    private var pending: [UInt8] = []
    /// How many of the pending bytes are whole boxes.
    private var parsed: Int = 0

    /// Returns the fragments that these bytes complete.
    mutating func take(_ bytes: [UInt8]) throws(HTTPError) -> [Fragment] {
        pending += bytes
        var fragments: [Fragment] = []
        while let (type, end) = Self.box(at: pending[parsed...]) {
            parsed = end
            guard type == "moov" || type == "mdat" else { continue }
            let whole: [UInt8] = Array(pending[..<end])
            (pending, parsed) = (Array(pending[end...]), 0)
            if type == "moov" { header = whole } else { fragments.append(Self.describe(whole)) }
        }
        guard pending.count <= Self.fragmentLimit else {
            throw HTTPError(422, "its bit rate is too high")
        }
        return fragments
    }

    private static func describe(_ bytes: [UInt8]) -> Fragment {
        let track: Bytes = child("traf", in: child("moof", in: bytes[...]))
        let (head, run): (Bytes, Bytes) = (child("tfhd", in: track), child("trun", in: track))
        /// The offset of a field, after `base` bytes and those optional fields that the flags announce.
        func offset(in box: Bytes, _ base: Int, after fields: [UInt64]) -> Int {
            base + 4 * fields.count { number(box, 0) & $0 != 0 }
        }
        let flags: UInt64 =
            if number(run, 0) & 0x4 != 0 {
                number(run, offset(in: run, 8, after: [0x1]))
            } else if number(run, 0) & 0x400 != 0 {
                number(run, offset(in: run, 8, after: [0x1, 0x100, 0x200]))
            } else {
                number(head, offset(in: head, 8, after: [0x2, 0x8, 0x10]))
            }
        let ticks: Int64 = Int64(bitPattern: number(child("tfdt", in: track), 4, count: 8))
        return Fragment(
            start: Double(ticks) / Double(timescale),
            isKey: number(head, 4) == 1 && flags & 0x10000 == 0,
            bytes: bytes
        )
    }

    /// The type and the end index of the first box, if it is complete.
    private static func box(at bytes: Bytes) -> (type: String, end: Int)? {
        let size: Int = Int(number(bytes, 0))
        guard size >= 8, size <= bytes.count else { return nil }
        return (
            String(decoding: bytes.dropFirst(4).prefix(4), as: UTF8.self), bytes.startIndex + size
        )
    }

    /// The body of the first box of a type; empty if there is none.
    private static func child(_ wanted: String, in bytes: Bytes) -> Bytes {
        var rest: Bytes = bytes
        while let (type, end) = box(at: rest) {
            if type == wanted { return rest[..<end].dropFirst(8) }
            rest = rest[end...]
        }
        return []
    }

    private static func number(_ bytes: Bytes, _ offset: Int, count: Int = 4) -> UInt64 {
        bytes.dropFirst(offset).prefix(count).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
