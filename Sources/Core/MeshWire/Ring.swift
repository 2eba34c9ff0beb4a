/// A first-in, first-out queue for the packet path, with access by index.
///
/// Unlike ``Queue`` it has a single owner, so no access needs a uniqueness check, and elements move in
/// and out without reference counting. An index outside the ring traps.
@usableFromInline
@safe package struct Ring<Element>: ~Copyable {
    /// The elements are initialized from `head` on, modulo `capacity`, which is zero or a power of two.
    @usableFromInline var storage: UnsafeMutablePointer<Element>?
    @usableFromInline var capacity: Int = 0
    @usableFromInline var head: Int = 0
    @usableFromInline package internal(set) var count: Int = 0

    @inlinable
    package init() {}

    @inlinable
    deinit {
        for index in 0..<count { unsafe address(index).deinitialize(count: 1) }
        unsafe storage?.deallocate()
    }

    @inlinable package var isEmpty: Bool { count == 0 }
    @inlinable package var indices: Range<Int> { unsafe Range(uncheckedBounds: (0, count)) }

    /// A copy of the elements.
    @inlinable package var elements: [Element] { indices.map { self[$0] } }

    @inlinable
    package subscript(index: Int) -> Element {
        @inline(__always) unsafeAddress { unsafe UnsafePointer(checkedAddress(index)) }
        @inline(__always) unsafeMutableAddress { unsafe checkedAddress(index) }
    }

    @inlinable
    @inline(__always)
    package mutating func append(_ element: consuming Element) {
        if count == capacity { resize(to: max(4, 2 * capacity)) }
        unsafe address(count).initialize(to: element)
        count &+= 1
    }

    @inlinable
    @inline(__always)
    @discardableResult
    package mutating func removeFirst() -> Element {
        let element: Element = unsafe checkedAddress(0).move()
        advance()
        return element
    }

    /// Destroys the first element where it is, which is cheaper than moving a large one out.
    @inlinable
    @inline(__always)
    package mutating func dropFirst() {
        unsafe checkedAddress(0).deinitialize(count: 1)
        advance()
    }

    @inlinable
    @inline(__always)
    package mutating func popFirst() -> Element? { isEmpty ? nil : removeFirst() }

    @inlinable
    package mutating func insert(_ element: consuming Element, at index: Int) {
        append(element)
        for later in (index + 1..<count).reversed() {
            unsafe swap(&checkedAddress(later).pointee, &checkedAddress(later - 1).pointee)
        }
    }

    @inlinable
    @discardableResult
    package mutating func remove(at index: Int) -> Element {
        defer { removeSubrange(index..<index + 1) }
        return self[index]
    }

    /// Removes elements by moving those before them, so it is fastest near the front.
    @inlinable
    package mutating func removeSubrange(_ range: Range<Int>) {
        for index in range { unsafe checkedAddress(index).deinitialize(count: 1) }
        for index in (0..<range.lowerBound).reversed() where !range.isEmpty {
            unsafe address(index + range.count).initialize(to: address(index).move())
        }
        for _ in range { advance() }
    }

    /// Removes the elements that satisfy `predicate` and returns them; the others keep their order.
    @inlinable
    @discardableResult
    package mutating func removeAll(where predicate: (Element) -> Bool = { _ in true }) -> [Element]
    {
        var removed: [Element] = []
        for _ in 0..<count {
            let element: Element = removeFirst()
            if predicate(element) { removed.append(element) } else { append(element) }
        }
        return removed
    }

    /// Returns the first index for which `isAtOrAfter` holds; it must hold for all later ones too.
    @inlinable
    @inline(__always)
    package func partition(_ isAtOrAfter: (Int) -> Bool) -> Int {
        var (low, high): (Int, Int) = (0, count)
        while low < high {
            let middle: Int = (low &+ high) >> 1
            if isAtOrAfter(middle) { high = middle } else { low = middle &+ 1 }
        }
        return low
    }

    @inlinable
    @inline(__always)
    mutating func advance() {
        (head, count) = ((head &+ 1) & (capacity &- 1), count &- 1)
        // The memory of a burst is returned.
        if count == 0, capacity > 1024 { resize(to: 64) }
    }

    @inlinable
    @inline(never)
    mutating func resize(to new: Int) {
        let larger = UnsafeMutablePointer<Element>.allocate(capacity: new)
        for index in 0..<count { unsafe (larger + index).initialize(to: address(index).move()) }
        unsafe storage?.deallocate()
        unsafe storage = larger
        (capacity, head) = (new, 0)
    }

    @inlinable
    @inline(__always)
    func address(_ index: Int) -> UnsafeMutablePointer<Element> {
        unsafe storage.unsafelyUnwrapped + ((head &+ index) & (capacity &- 1))
    }

    @inlinable
    @inline(__always)
    func checkedAddress(_ index: Int) -> UnsafeMutablePointer<Element> {
        precondition(UInt(bitPattern: index) < UInt(bitPattern: count), "no such element")
        return unsafe address(index)
    }
}
