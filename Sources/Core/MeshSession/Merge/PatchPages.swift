import MeshWire

/// Cuts a large patch into pages, which can reach the members before the merge does.
///
/// The content decides where to cut, so a trial plan and the final one share most pages.
enum PatchPages {
    /// No patch is larger; see `SessionLimits`.
    private static let byteLimit: Int = 64 << 20

    static func cut(_ bytes: [UInt8], _ paging: Paging) -> [ValuePage] {
        var pages: [ValuePage] = []
        var start: Int = 0
        // A gear hash, which depends on the last 64 bytes alone.
        var hash: UInt64 = 0
        for index in bytes.indices {
            hash = hash << 1 &+ (UInt64(bytes[index]) + 1) &* 0x9e37_79b9_7f4a_7c15
            let count: Int = index + 1 - start
            guard
                count >= paging.pageBytes && hash >> 52 == 0 || count == Limits.valueBytes
                    || index + 1 == bytes.count
            else { continue }
            let part: StoredValue = StoredValue(
                content: .bytes(Array(bytes[start...index])),
                version: .zero,
                author: .zero
            )
            pages.append(ValuePage([ValueRecord("", part)], digest: paging.digest))
            start = index + 1
        }
        return pages
    }

    static func join(_ pages: some Sequence<ValuePage>) throws(WireError) -> [UInt8] {
        var bytes: [UInt8] = []
        for page in pages {
            guard case .bytes(let part) = page.record(at: 0, stamp: .zero).entry.value.content,
                bytes.count < byteLimit
            else { throw .invalid(at: bytes.count) }
            bytes += part
        }
        return bytes
    }
}
