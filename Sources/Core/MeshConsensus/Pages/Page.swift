package import MeshWire

/// An immutable part of a large state, named by the hash of its bytes.
///
/// A snapshot names its pages instead of containing them. Checkpoints, disks and peers therefore
/// need only the pages that they lack, and can take them a few at a time.
package protocol Page: AnyObject, Sendable {
    var bytes: [UInt8] { get }
    var digest: Digest { get }
}

/// Returns the pages with these digests in the same order, or `nil` if one is missing.
package typealias PageLookup = ([Digest]) -> [any Page]?

/// Distinct pages, in the order in which they were added.
package struct PageSet: Sendable {
    private(set) var all: [any Page] = []
    private(set) var byteCount: Int = 0
    private var indices: [Digest: Int] = [:]

    package init(_ pages: [any Page] = []) {
        indices.reserveCapacity(pages.count)
        for page in pages { insert(page) }
    }

    var isEmpty: Bool { all.isEmpty }

    subscript(digest: Digest) -> (any Page)? { indices[digest].map { all[$0] } }

    mutating func insert(_ page: any Page) {
        guard indices[page.digest] == nil else { return }
        indices[page.digest] = all.count
        all.append(page)
        byteCount += page.bytes.count
    }

    /// A ``PageLookup``.
    package func lookUp(_ digests: [Digest]) -> [any Page]? {
        let pages: [any Page] = digests.compactMap { self[$0] }
        return pages.count == digests.count ? pages : nil
    }
}
