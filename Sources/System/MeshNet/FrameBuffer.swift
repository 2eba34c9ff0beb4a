import MeshWire

/// Cuts a byte stream into lines and into blocks of a known length.
package struct FrameBuffer: Sendable {
    private var bytes: [UInt8] = []
    private var start: Int = 0
    /// No byte between `start` and this position is a newline.
    private var searched: Int = 0
    /// The size of the block that the last `pop` found incomplete.
    private var awaited: Int = 0

    /// From this size on, a block is read into an array of its own, which `pop` need not copy.
    private static let largeBlock: Int = 64 << 10

    package init() {}

    /// The number of bytes that have not been taken.
    package var count: Int { bytes.count - start }

    /// Returns the first bytes that have not been taken, and leaves them in place.
    package func peek(upTo limit: Int) -> [UInt8] { Array(bytes[start...].prefix(limit)) }

    package mutating func append(_ more: [UInt8]) {
        compact()
        bytes += more
    }

    /// The bytes that are missing of a large block.
    var missing: Int? { awaited >= Self.largeBlock && awaited > count ? awaited - count : nil }

    /// Appends up to `limit` bytes from a descriptor; returns their number, or a negated `errno`.
    mutating func read(from descriptor: Int32, limit: Int) -> Int {
        compact()
        return readBytes(descriptor, limit: limit, appendingTo: &bytes)
    }

    /// Removes the next line and returns it without its newline, if it is complete.
    package mutating func popLine() -> [UInt8]? {
        guard let end = bytes[searched...].firstIndex(of: UInt8(ascii: "\n")) else {
            searched = bytes.count
            return nil
        }
        return pop(end - start, skipping: 1)
    }

    /// Removes and returns `length` bytes, and drops `skipped` more, if all of them have arrived.
    package mutating func pop(_ length: Int, skipping skipped: Int = 0) -> [UInt8]? {
        guard count >= length + skipped else {
            awaited = length + skipped
            return nil
        }
        if length >= Self.largeBlock, length == bytes.count {
            return exchange(&self, with: FrameBuffer()).bytes
        }
        let block: [UInt8] = Array(bytes[start..<start + length])
        start += length + skipped
        searched = max(searched, start)
        awaited = 0
        if start == bytes.count { self = FrameBuffer() }
        return block
    }

    private mutating func compact() {
        guard start > 0 else { return }
        bytes = Array(bytes[start...])
        searched -= start
        start = 0
    }
}
