import MeshConsensus
import MeshWire

/// How a room splits its values into parts; a class, because the room's state is copied often.
final class Paging: Sendable {
    let pageBytes: Int
    let mergeStepKeys: Int
    let patchBytes: Int
    let bulkBytes: Int
    /// The hash that names a page.
    let digest: @Sendable ([UInt8]) -> Digest

    init(_ limits: RetentionLimits, digest: @escaping @Sendable ([UInt8]) -> Digest) {
        pageBytes = limits.pageBytes
        mergeStepKeys = limits.mergeStepKeys
        patchBytes = limits.patchBytes
        bulkBytes = limits.bulkBytes
        self.digest = digest
    }

    /// Returns whether neighbors of this size together become one page, which bounds the number of pages.
    func joins(_ byteCount: Int) -> Bool { byteCount <= pageBytes * 3 / 4 }

    /// Cuts sorted records into pages of about equal size.
    func pages(of records: [ValueRecord]) -> [ValuePage] {
        let total: Int = records.reduce(0) { $0 + $1.byteCount }
        let target: Int = total / max((total + pageBytes - 1) / pageBytes, 1)
        var pages: [ValuePage] = []
        var start: Int = 0
        var size: Int = 0
        for index in records.indices {
            size += records[index].byteCount
            guard
                index + 1 == records.count || size >= target
                    || size + records[index + 1].byteCount > pageBytes
            else { continue }
            pages.append(ValuePage(records[start...index], digest: digest))
            start = index + 1
            size = 0
        }
        return pages
    }
}
