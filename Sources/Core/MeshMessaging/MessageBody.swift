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
        while start < messages.count {
            var (end, size) = (start, 0)
            while end < messages.count, end - start < rowLimit {
                let count = span[end].count
                let next = count + VariableInteger.byteCount(UInt64(count))
                guard end == start || size + next <= limit else { break }
                size += next
                end += 1
            }
            if end - start == 1 {
                bodies.append(MessageBody(bytes: messages[start]))
            } else {
                row.reset(capacity: size)
                for index in start..<end {
                    let message: [UInt8] = span[index]
                    row.append(variable: UInt64(message.count))
                    row.append(contentsOf: message.raw)
                }
                bodies.append(MessageBody(bytes: row.withBytes { $0.copied }, count: end - start))
            }
            start = end
        }
        return bodies
    }

    package init(bytes: [UInt8], count: Int = 1) { (self.bytes, self.count) = (bytes, count) }
}
