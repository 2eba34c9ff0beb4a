extension Array {
    /// Moves all elements behind those of `other`.
    ///
    /// Where that has none the two change places, so that both keep their memory and nothing is copied.
    @inlinable
    package mutating func drain(into other: inout [Element]) {
        guard !isEmpty else { return }
        guard !other.isEmpty else { return swap(&self, &other) }
        other.append(contentsOf: self)
        removeAll(keepingCapacity: true)
    }

    /// Removes all elements and keeps the memory, with a shortcut for the usual single one.
    @inlinable
    @inline(__always)
    package mutating func clear() {
        if count == 1 { removeLast() } else if !isEmpty { removeAll(keepingCapacity: true) }
    }
}
