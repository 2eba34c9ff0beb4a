/// A queue: what came first leaves first, each in constant time.
///
/// It may have a bound in elements and one in bytes, which ``appendIfFits(_:byteCount:)`` keeps.
/// No index traps: beyond the end there is `nil`. Elements are read and changed where they stand.
@usableFromInline
package struct Queue<Element> {
    /// An element, until it leaves, and the bytes it counts for.
    @usableFromInline
    struct Slot {
        @usableFromInline var element: Element?
        @usableFromInline var byteCount: Int

        @inlinable
        init(_ element: consuming Element? = nil, byteCount: Int = 0) {
            self.element = element
            self.byteCount = byteCount
        }
    }

    /// A ring of a power of two.
    ///
    /// The slot behind the last element is always free, and is looked at for every element that is not there:
    /// so a reading has one place to go to, whatever the index, and copies nothing.
    @usableFromInline var ring = InPlaceArray([Slot()])
    /// Where a change to an element that is not there goes.
    @usableFromInline var nowhere: InPlaceArray<Slot> = []
    @usableFromInline var head = 0
    @usableFromInline var length = 0
    @usableFromInline var bytes = 0
    @usableFromInline let countLimit: Int
    @usableFromInline let byteLimit: Int

    /// An empty queue; without limits it takes whatever comes.
    @inlinable
    package init(countLimit: Int = .max, byteLimit: Int = .max) {
        self.countLimit = countLimit
        self.byteLimit = byteLimit
    }

    /// Elements in the queue.
    @inlinable
    package var count: Int { length }

    @inlinable
    package var isEmpty: Bool { length == 0 }

    /// Bytes that the elements were said to have.
    @inlinable
    package var byteCount: Int { bytes }

    @inlinable
    package var first: Element? { self[0] }

    @inlinable
    package var last: Element? { self[count - 1] }

    /// The slot of the element `index` places behind the front, the free one outside of the queue.
    @inlinable
    @inline(__always)
    func slot(_ index: Int) -> Int {
        // Without a sign a negative index is a large one.
        let place = Int(min(UInt(bitPattern: index), UInt(bitPattern: count)))
        return (head + place) & (ring.count - 1)
    }

    /// The element `index` places behind the front, `nil` outside of the queue.
    ///
    /// A change to an element that is not there is none. Elements leave by ``popFirst()`` and
    /// ``removeAll(where:)`` only, so `nil` is never assigned.
    @inlinable
    package subscript(index: Int) -> Element? {
        // Safe: the element is the slot's first part, so it has the slot's address, which is good as long
        // as this queue is looked at.
        @inline(__always)
        unsafeAddress {
            unsafe UnsafeRawPointer(ring.address(of: slot(index)))
                .assumingMemoryBound(to: Element?.self)
        }
        // The same. A coroutine that lent the element would take its frame from the heap each time.
        @inline(__always)
        unsafeMutableAddress {
            let isThere = index >= 0 && index < count
            if !isThere { nowhere = [Slot()] }
            let slot =
                unsafe isThere
                ? ring.mutableAddress(of: slot(index)) : nowhere.mutableAddress(of: 0)
            return unsafe UnsafeMutableRawPointer(slot).assumingMemoryBound(to: Element?.self)
        }
    }

    /// Appends an element, whatever the limits say.
    @inlinable
    package mutating func append(_ element: consuming Element, byteCount: Int = 0) {
        // Safe: the free slot holds no element, so there is nothing to release.
        unsafe ring.mutableAddress(of: slot(count)).initialize(
            to: Slot(element, byteCount: byteCount)
        )
        length += 1
        bytes += byteCount
        if count == ring.count { grow() }
    }

    /// Doubles the ring, so that a slot is free again.
    @inlinable
    mutating func grow() {
        var larger: [Slot] = []
        larger.reserveCapacity(2 * count)
        for index in 0..<count {
            var moved = Slot()
            swap(&moved, &ring[slot(index)])
            larger.append(moved)
        }
        for _ in 0..<count { larger.append(Slot()) }
        ring = InPlaceArray(larger)
        head = 0
    }

    /// Appends an element unless a limit forbids it; one of any size fits an empty queue.
    @inlinable
    package mutating func appendIfFits(_ element: Element, byteCount: Int) -> Bool {
        guard isEmpty || (count < countLimit && byteCount <= byteLimit - bytes) else {
            return false
        }
        append(element, byteCount: byteCount)
        return true
    }

    /// Takes the front element out.
    @inlinable
    @discardableResult
    package mutating func popFirst() -> Element? {
        guard count > 0 else { return nil }
        let element = ring[head].element.take()
        bytes -= ring[head].byteCount
        head = (head + 1) & (ring.count - 1)
        length -= 1
        // What a flood made large does not stay so.
        if count == 0, ring.count > 1024 { removeAll() }
        return element
    }

    /// Forgets everything.
    @inlinable
    package mutating func removeAll() {
        self = Self(countLimit: countLimit, byteLimit: byteLimit)
    }

    /// Takes out what `predicate` names, and answers with it; the rest keeps its order.
    @inlinable
    package mutating func removeAll(where predicate: (Element) -> Bool) -> [Element] {
        var removed: [Element] = []
        var kept = Self(countLimit: countLimit, byteLimit: byteLimit)
        for index in 0..<count {
            let place = slot(index)
            guard let element = ring[place].element else { continue }
            if predicate(element) {
                removed.append(element)
            } else {
                kept.append(element, byteCount: ring[place].byteCount)
            }
        }
        self = kept
        return removed
    }

    /// The first place at which `isAtOrAfter` holds, if it holds for everything behind it too.
    @inlinable
    package func partition(_ isAtOrAfter: (borrowing Element) -> Bool) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = low + (high - low) / 2
            if self[middle].map({ isAtOrAfter($0) }) ?? true {
                high = middle
            } else {
                low = middle + 1
            }
        }
        return low
    }
}

extension Queue: Sendable where Element: Sendable {}
extension Queue.Slot: Sendable where Element: Sendable {}
