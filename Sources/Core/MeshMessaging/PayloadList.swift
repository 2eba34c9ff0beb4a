/// The payloads of one send; a single payload needs no array around it.
@usableFromInline
package struct PayloadList: RandomAccessCollection, ExpressibleByArrayLiteral, Sendable {
    /// Exactly one of them is set.
    @usableFromInline var single: [UInt8]?
    @usableFromInline var all: [[UInt8]]?
    /// The size of all payloads together.
    @usableFromInline package internal(set) var byteCount: Int = 0
    /// The size of the largest payload.
    @usableFromInline package internal(set) var largest: Int = 0
    @usableFromInline package internal(set) var endIndex: Int

    @inlinable
    package init(single payload: consuming [UInt8]) {
        (byteCount, largest, endIndex) = (payload.count, payload.count, 1)
        single = consume payload
    }

    @inlinable
    package init(_ payloads: [[UInt8]]) {
        (all, endIndex) = (payloads, payloads.count)
        let span: Span<[UInt8]> = payloads.span
        for index in span.indices {
            (byteCount, largest) = (
                byteCount + span[index].count, Swift.max(largest, span[index].count)
            )
        }
    }

    @inlinable
    package init(arrayLiteral payloads: [UInt8]...) { self.init(payloads) }

    @inlinable
    package var startIndex: Int { 0 }
    @inlinable
    package var count: Int { endIndex }
    package var array: [[UInt8]] { all ?? [self[0]] }

    @inlinable
    package subscript(index: Int) -> [UInt8] {
        precondition(index >= 0 && index < endIndex, "no such payload")
        return all?[index] ?? single ?? []
    }

    package mutating func append(contentsOf other: PayloadList) {
        if let first = single.take() { all = [first] }
        if let payload = other.single {
            all?.append(payload)
        } else {
            all?.append(contentsOf: other.array)
        }
        (byteCount, largest) = (byteCount + other.byteCount, Swift.max(largest, other.largest))
        endIndex += other.endIndex
    }
}
