import Foundation

/// What a power cut would undo in one file, without any I/O.
///
/// It is told of each write before that happens, and keeps the pages that the disk still has.
struct UnsyncedFile: Codable, Sendable {
    static let pageBytes: Int = 4096

    /// The size on the disk; `nil` if nothing was written since the last sync.
    private var syncedSize: Int?
    /// The disk's contents of the pages that were written since then; missing bytes are zeros.
    private var dirty: [Int: Data] = [:]
    /// The same for pages whose sync has failed.
    ///
    /// As in Linux, no later sync writes them unless they change again.
    private var abandoned: [Int: Data] = [:]

    var isClean: Bool { syncedSize == nil && abandoned.isEmpty }
    var memoryBytes: Int { isClean ? 0 : 256 + (dirty.count + abandoned.count) * Self.pageBytes }

    /// Notes a write to a file of `size` bytes; `read` returns the present contents of a range.
    mutating func willWrite(_ range: Range<Int>, size: Int, read: (Range<Int>) -> Data) {
        let end: Int = noteSize(size)
        for page in Self.pages(in: range).clamped(to: Self.pages(in: 0..<end))
        where dirty[page] == nil {
            dirty[page] =
                abandoned.removeValue(forKey: page) ?? read(Self.range(of: page, below: end))
        }
    }

    mutating func didSync() {
        syncedSize = nil
        dirty = [:]
    }

    mutating func didFailToSync(size: Int) {
        let end: Int = noteSize(size)
        for page in Self.pages(in: 0..<size).dropFirst(Self.pages(in: 0..<end).count) {
            abandoned[page] = Data()
        }
        abandoned.merge(dirty) { $1 }
        didSync()
    }

    /// Returns the size after a power cut, and the bytes to put back.
    consuming func undo(size: Int) -> (size: Int, writes: [(offset: Int, bytes: Data)]) {
        let end: Int = noteSize(size)
        let writes: [(Int, Data)] = abandoned.merging(dirty) { $1 }.map { page, bytes in
            let range: Range<Int> = Self.range(of: page, below: end)
            let padded: Data = bytes + Data(count: Self.pageBytes)
            return (range.lowerBound, padded.prefix(range.count))
        }
        return (end, writes)
    }

    /// Returns the size on the disk, where a truncation counts as written at once.
    private mutating func noteSize(_ size: Int) -> Int {
        if size < syncedSize ?? .max {
            syncedSize = size
            let remaining: Range<Int> = Self.pages(in: 0..<size)
            dirty = dirty.filter { remaining.contains($0.key) }
            abandoned = abandoned.filter { remaining.contains($0.key) }
        }
        return syncedSize ?? size
    }

    private static func pages(in range: Range<Int>) -> Range<Int> {
        range.isEmpty
            ? 0..<0 : range.lowerBound / pageBytes..<(range.upperBound - 1) / pageBytes + 1
    }

    private static func range(of page: Int, below end: Int) -> Range<Int> {
        (page * pageBytes..<(page + 1) * pageBytes).clamped(to: 0..<end)
    }
}
