/// Cuts a byte stream into lines and into blocks of a known length.
package struct FrameBuffer: Sendable {
    private var bytes: [UInt8] = []
    private var start: Int = 0
    /// No byte between `start` and this position is a newline.
    private var searched: Int = 0

    package init() {}

    /// The number of bytes that have not been taken.
    package var count: Int { bytes.count - start }

    /// Returns the first bytes that have not been taken, and leaves them in place.
    package func peek(upTo limit: Int) -> [UInt8] { Array(bytes[start...].prefix(limit)) }

    package mutating func append(_ more: [UInt8]) {
        if start > 0 { (bytes, searched, start) = (Array(bytes[start...]), searched - start, 0) }
        bytes += more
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
        guard count >= length + skipped else { return nil }
        let block: [UInt8] = Array(bytes[start..<start + length])
        start += length + skipped
        searched = max(searched, start)
        if start == bytes.count { self = FrameBuffer() }
        return block
    }
}
