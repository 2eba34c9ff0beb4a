import MeshWire

/// A set of numbers, kept as sorted closed ranges, lowest first; the lowest go beyond `limit`.
///
/// Holds the packet numbers that came (RFC 9000 §13.2.3) and the channels that are closed.
struct NumberRanges: Hashable, Sendable {
    private(set) var ranges: [ClosedRange<UInt64>] = []

    /// What became of a number.
    enum Insertion { case duplicate, extended, apart, closedGap }

    var isEmpty: Bool { ranges.isEmpty }
    var largest: UInt64? { ranges.last?.upperBound }

    func contains(_ number: UInt64) -> Bool {
        let index = partition(number)
        return index < ranges.count && ranges[index].contains(number)
    }

    mutating func insert(_ number: UInt64) -> Insertion {
        if extend(by: number...number) { return .extended }
        let index = partition(number)
        if index < ranges.count, ranges[index].contains(number) { return .duplicate }
        return insert(number...number, at: index)
    }

    /// Adds and returns the lowest run of missing numbers in `range`, which must lie below 2^62.
    mutating func fillFirstGap(in range: ClosedRange<UInt64>) -> ClosedRange<UInt64>? {
        if let last = ranges.last, last.contains(range.lowerBound),
            range.upperBound > last.upperBound,
            extend(by: last.upperBound + 1...range.upperBound)
        {
            return last.upperBound + 1...range.upperBound
        }
        var (start, index): (UInt64, Int) = (range.lowerBound, partition(range.lowerBound))
        if index < ranges.count, ranges[index].lowerBound <= start {
            (start, index) = (ranges[index].upperBound + 1, index + 1)
        }
        guard start <= range.upperBound else { return nil }
        let limit: UInt64 = index < ranges.count ? ranges[index].lowerBound - 1 : .max
        let gap: ClosedRange<UInt64> = start...min(range.upperBound, limit)
        _ = insert(gap, at: index)
        return gap
    }

    /// Adds numbers if they directly follow the highest range, as they do without loss.
    @inline(__always)
    private mutating func extend(by new: ClosedRange<UInt64>) -> Bool {
        guard let last = ranges.last, last.upperBound &+ 1 == new.lowerBound else { return false }
        ranges[ranges.count - 1] = last.lowerBound...new.upperBound
        return true
    }

    /// Adds numbers that all lie between the ranges at `index - 1` and `index`.
    private mutating func insert(_ new: ClosedRange<UInt64>, at index: Int) -> Insertion {
        let joinsLower = index > 0 && ranges[index - 1].upperBound &+ 1 == new.lowerBound
        let joinsUpper = index < ranges.count && new.upperBound &+ 1 == ranges[index].lowerBound
        switch (joinsLower, joinsUpper) {
        case (true, true):
            ranges[index - 1] = ranges[index - 1].lowerBound...ranges[index].upperBound
            ranges.remove(at: index)
            return .closedGap
        case (true, false):
            ranges[index - 1] = ranges[index - 1].lowerBound...new.upperBound
            return index == ranges.count ? .extended : .apart
        case (false, true):
            ranges[index] = new.lowerBound...ranges[index].upperBound
            return .apart
        case (false, false):
            ranges.insert(new, at: index)
            return .apart
        }
    }

    /// Forgets the lowest ranges until `count` are left.
    mutating func trim(to count: Int) {
        if ranges.count > count { ranges.removeFirst(ranges.count - count) }
    }

    /// If there are more than `count` ranges, removes the lowest that holds none of `numbers`.
    mutating func evict(beyond count: Int, keeping numbers: [UInt64]) {
        guard ranges.count > count else { return }
        ranges.remove(at: ranges.firstIndex { !numbers.contains(where: $0.contains) } ?? 0)
    }

    /// Forgets every range that ends at or below `number`, except for the highest one.
    mutating func forget(through number: UInt64) {
        let end = min(partition(number), ranges.count - 1)
        let isWhole = end >= 0 && end < ranges.count && ranges[end].upperBound == number
        let count = min(isWhole ? end + 1 : end, ranges.count - 1)
        if count > 0 { ranges.removeFirst(count) }
    }

    /// The first range that ends at or above `number`.
    private func partition(_ number: UInt64) -> Int {
        if let last = ranges.last, last.upperBound < number { return ranges.count }
        return ranges.partitionPoint { $0.upperBound >= number }
    }
}
