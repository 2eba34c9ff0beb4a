extension Array {
    /// Returns the first index whose element satisfies `isAtOrAfter`, given that all later ones do too.
    @inlinable
    package func partitionPoint(where isAtOrAfter: (borrowing Element) -> Bool) -> Int {
        let elements: Span<Element> = span
        var (low, high): (Int, Int) = (0, count)
        while low < high {
            let middle: Int = (low + high) / 2
            if isAtOrAfter(elements[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
