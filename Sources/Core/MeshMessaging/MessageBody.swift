import MeshWire

/// What one message of a pair carries: one of the application's, or a row of small ones.
///
/// Messages that are alike and leave together cost a pair as much as one (`20-transport.md` §6). In a row each
/// stands behind its length.
package struct MessageBody: Hashable, Sendable {
    package var bytes: [UInt8]
    package var count: Int = 1

    /// The most messages in a row.
    package static let rowLimit = 1024

    /// Gathers messages into rows of at most `limit` bytes; a larger one stands alone.
    package static func gather(_ messages: [[UInt8]], upTo limit: Int) -> [MessageBody] {
        var bodies: [MessageBody] = []
        var start = 0
        while start < messages.count {
            var (end, size) = (start, 0)
            while end < messages.count, end - start < rowLimit {
                let count = messages[end].count
                let next = count + VariableInteger.byteCount(UInt64(count))
                guard end == start || size + next <= limit else { break }
                size += next
                end += 1
            }
            bodies.append(
                end - start == 1
                    ? MessageBody(bytes: messages[start])
                    : MessageBody(row: messages[start..<end], byteCount: size)
            )
            start = end
        }
        return bodies
    }

    package init(bytes: [UInt8]) { self.bytes = bytes }

    private init(row: ArraySlice<[UInt8]>, byteCount: Int) {
        var writer = ByteWriter(capacity: byteCount)
        for message in row { writer.writeBlob(message) }
        bytes = writer.bytes
        count = row.count
    }
}
