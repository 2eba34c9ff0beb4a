/// An array whose elements are read and changed where they stand.
///
/// To read one property of an element, `Array` copies the element whole and retains all that it refers to.
/// For large elements, such as channels and packets in flight, that costs more than what is done with them.
/// Like an array's, an index outside of it traps.
@usableFromInline
package struct InPlaceArray<Element> {
    @usableFromInline var elements: [Element]

    @inlinable
    package init(_ elements: [Element]) { self.elements = elements }

    /// Where an element stands, as long as `self` is looked at and nothing changes it.
    @inlinable
    @inline(__always)
    func address(of index: Int) -> UnsafePointer<Element> {
        precondition(index >= 0 && index < elements.count, "no such element")
        return unsafe elements.withUnsafeBufferPointer {
            unsafe $0.baseAddress.unsafelyUnwrapped + index
        }
    }

    /// The same for a change, as long as that lasts.
    @inlinable
    @inline(__always)
    mutating func mutableAddress(of index: Int) -> UnsafeMutablePointer<Element> {
        precondition(index >= 0 && index < elements.count, "no such element")
        return unsafe elements.withUnsafeMutableBufferPointer {
            unsafe $0.baseAddress.unsafelyUnwrapped + index
        }
    }

    @inlinable
    package subscript(index: Int) -> Element {
        // Safe: the index is checked, and the array's memory stays where it is as long as `self` is
        // looked at or changed, which is as long as the address is used.
        @inline(__always)
        unsafeAddress { unsafe address(of: index) }
        @inline(__always)
        unsafeMutableAddress { unsafe mutableAddress(of: index) }
    }
}

extension InPlaceArray: RandomAccessCollection, MutableCollection, RangeReplaceableCollection,
    ExpressibleByArrayLiteral
{
    @inlinable package init() { self.init([]) }
    @inlinable package init(arrayLiteral elements: Element...) { self.init(elements) }
    @inlinable package var startIndex: Int { 0 }
    @inlinable package var endIndex: Int { elements.count }

    @inlinable
    package mutating func replaceSubrange(
        _ range: Range<Int>,
        with replacement: some Collection<Element>
    ) {
        elements.replaceSubrange(range, with: replacement)
    }

    @inlinable
    package mutating func append(_ element: Element) { elements.append(element) }

    @inlinable
    @discardableResult
    package mutating func remove(at index: Int) -> Element { elements.remove(at: index) }
}

extension InPlaceArray: Sendable where Element: Sendable {}
