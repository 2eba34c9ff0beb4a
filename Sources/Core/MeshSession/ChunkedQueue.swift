/// A queue whose copies share most of their storage.
///
/// Observers keep a copy of the room's state, so with an array every append would copy the whole log.
package struct ChunkedQueue<Element: Hashable & Sendable>: RandomAccessCollection, Hashable,
    Sendable
{
    private static var chunkSize: Int { 64 }

    /// The full chunks, which never change.
    private var chunks: [[Element]] = []
    private var tail: [Element] = []
    /// The number of removed elements that the first chunk still holds.
    private var offset: Int = 0

    package var startIndex: Int { 0 }
    package var endIndex: Int { chunks.count * Self.chunkSize + tail.count - offset }

    package subscript(index: Int) -> Element {
        assert(index >= 0)
        let place: Int = index + offset
        let sealed: Int = chunks.count * Self.chunkSize
        return place < sealed
            ? chunks[place / Self.chunkSize][place % Self.chunkSize] : tail[place - sealed]
    }

    mutating func append(_ element: Element) {
        tail.append(element)
        if tail.count == Self.chunkSize { chunks.append(exchange(&tail, with: [])) }
    }

    mutating func removeFirst() -> Element {
        let first: Element = self[0]
        offset += 1
        if offset == Self.chunkSize {
            chunks.removeFirst()
            offset = 0
        }
        return first
    }

    package static func == (left: Self, right: Self) -> Bool {
        left.count == right.count && left.elementsEqual(right)
    }

    package func hash(into hasher: inout Hasher) {
        for element in self { hasher.combine(element) }
    }
}
