import MeshWire

/// What one message of a pair carries: one of the application's, or a row of small ones.
///
/// Messages that are alike and leave together cost a pair as much as one (`20-transport.md` §6). In a row each
/// stands behind its length.
package struct MessageBody: Hashable, Sendable {
    package var bytes: [UInt8]
    package var count: Int

    /// The most messages in a row.
    package static let rowLimit = 1024

    /// Gathers messages into rows of at most `limit` bytes; a larger one stands alone.
    package static func gather(_ messages: [[UInt8]], upTo limit: Int) -> [MessageBody] {
        var bodies: [MessageBody] = []
        var start = 0
        let span: Span<[UInt8]> = messages.span
        var row: ByteCursor = ByteCursor()
        while start < span.count {
            guard start + 1 < span.count,
                size(span[start].count) + size(span[start + 1].count) <= limit
            else {
                bodies.append(MessageBody(bytes: span[start]))
                start += 1
                continue
            }
            row.reset(capacity: limit)
            var end: Int = start
            let last: Int = min(span.count, start + rowLimit)
            while end < last, size(span[end].count) <= limit &- row.count {
                let message: [UInt8] = span[end]
                row.append(variable: UInt64(truncatingIfNeeded: message.count))
                row.append(contentsOf: message.raw)
                end &+= 1
            }
            bodies.append(MessageBody(bytes: row.withBytes { $0.copied }, count: end - start))
            start = end
        }
        return bodies
    }

    /// The bytes that a message of this length takes in a row.
    @inline(__always)
    private static func size(_ length: Int) -> Int {
        length &+ VariableInteger.byteCount(UInt64(truncatingIfNeeded: length))
    }

    package init(bytes: [UInt8], count: Int = 1) { (self.bytes, self.count) = (bytes, count) }
}
