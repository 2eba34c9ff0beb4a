import MeshWire

/// Which class sends next: strict, with a sixteenth for each that would starve.
///
/// Each class holds the numbers of its channels that have something to send, in turn.
final class ClassScheduler {
    private var ready: InlineArray<6, Ring<ChannelNumber>> = InlineArray { _ in Ring() }
    /// One bit for each class that has a channel in `ready`.
    private var waiting: UInt8 = 0
    /// The bytes that each class may send before the classes above it.
    private var credit: InlineArray<6, Double> = InlineArray(repeating: 0)

    var isEmpty: Bool { waiting == 0 }
    var hasOnlyBackground: Bool { waiting == 1 << TrafficClass.background.rawValue }

    func isEmpty(_ trafficClass: TrafficClass) -> Bool { waiting >> trafficClass.rawValue & 1 == 0 }

    func append(_ channel: ChannelNumber, _ trafficClass: TrafficClass) {
        ready[Int(trafficClass.rawValue)].append(channel)
        waiting |= 1 << trafficClass.rawValue
    }

    func popFirst(_ trafficClass: TrafficClass) -> ChannelNumber? {
        let index: Int = Int(trafficClass.rawValue)
        if ready[index].count == 1 { waiting &= ~(1 << trafficClass.rawValue) }
        return ready[index].popFirst()
    }

    func removeAll() {
        for trafficClass in TrafficClass.allCases { while popFirst(trafficClass) != nil {} }
    }

    /// Returns the class whose turn it is.
    func next(withBackground: Bool, packetBytes: Int) -> TrafficClass? {
        var rest: UInt8 =
            withBackground ? waiting : waiting & ~(1 << TrafficClass.background.rawValue)
        guard rest != 0 else { return nil }
        var best: Int = rest.trailingZeroBitCount
        while rest != 0, best > 1 {
            let index: Int = rest.trailingZeroBitCount
            if credit[index] >= Double(packetBytes), credit[index] > credit[best] { best = index }
            rest &= rest - 1
        }
        return TrafficClass(rawValue: UInt8(best))
    }

    /// Counts bytes that were sent; every class that had to wait gains a sixteenth share.
    func spend(_ bytes: Int, _ trafficClass: TrafficClass, packetBytes: Int) {
        for index in 2..<6 {
            if index == trafficClass.rawValue {
                credit[index] = max(credit[index] - Double(bytes), 0)
            } else if waiting >> index & 1 == 0 {
                credit[index] = 0
            } else {
                credit[index] = min(credit[index] + Double(bytes) / 15, Double(packetBytes) * 4)
            }
        }
    }
}

/// Deadlines of messages, earliest first: a binary heap that forgets what is done.
struct ExpiryQueue: Sendable {
    struct Entry: Sendable {
        let due: Instant
        let token: SendToken
    }

    private var heap: [Entry] = []

    var deadline: Instant? { heap.first?.due }
    var count: Int { heap.count }

    mutating func insert(_ entry: Entry) {
        heap.append(entry)
        var index = heap.count - 1
        while index > 0, heap[index].due < heap[(index - 1) / 2].due {
            heap.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    mutating func popExpired(now: Instant) -> SendToken? {
        guard let first = heap.first, first.due <= now else { return nil }
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var index = 0
        while true {
            var least = index
            for child in [2 * index + 1, 2 * index + 2]
            where child < heap.count && heap[child].due < heap[least].due {
                least = child
            }
            guard least != index else { break }
            heap.swapAt(index, least)
            index = least
        }
        return first.token
    }

    /// Keeps only the entries that `isLive` names.
    mutating func compact(_ isLive: (SendToken) -> Bool) {
        let live = heap.filter { isLive($0.token) }
        heap.removeAll()
        for entry in live { insert(entry) }
    }
}
