import MeshWire

/// Collects the fragments of fast messages.
///
/// Ordinary messages are evicted when they are old or numerous. Fragments of a `latest` value are
/// not sent again once they are acknowledged, so they are never evicted: the caller checks
/// ``hasRoom(for:bytes:)``, and withholds the acknowledgment otherwise.
struct FastReassembly: Sendable {
    private struct Partial: Sendable {
        let header: FastHeader
        /// `nil` for a `latest` value.
        let expires: Instant?
        var fragments: [[UInt8]?]
        var missing: Int
        var byteCount: Int = 0
    }

    private struct Usage: Sendable {
        var count: Int = 0
        var bytes: Int = 0
    }

    static let countMaximum: Int = 64
    static let byteMaximum: Int = 1 << 20
    static let ageMaximum: Duration = .milliseconds(500)
    static let latestCountMaximum: Int = 256
    /// More than that many values need, so that one which has begun can always be completed.
    static let latestByteMaximum: Int =
        latestCountMaximum * Limits.fastFragments * Limits.datagramFloorBytes

    /// Oldest first.
    private var partials: [Partial] = []
    private var ordinary: Usage = Usage()
    private var latest: Usage = Usage()

    var byteCount: Int { ordinary.bytes + latest.bytes }

    /// When the oldest ordinary message is dropped.
    @inline(__always)
    var deadline: Instant? {
        ordinary.count == 0 ? nil : partials.first { $0.expires != nil }?.expires
    }

    /// Whether a fragment of a `latest` value can be kept until the value is whole.
    func hasRoom(for header: FastHeader, bytes: Int) -> Bool {
        latest.bytes + bytes <= Self.latestByteMaximum
            && (latest.count < Self.latestCountMaximum || index(of: header) != nil)
    }

    /// Takes a fragment, and returns the message once it is whole; `dropped` counts evictions.
    mutating func insert(
        _ header: FastHeader,
        _ fragment: FastHeader.Fragment,
        _ bytes: RawSpan,
        now: Instant,
        dropped: inout UInt64
    ) -> [UInt8]? {
        let index: Int
        if let known = self.index(of: header) {
            index = known
        } else {
            dropped += removeSuperseded(by: header)
            index = begin(header, fragments: Int(fragment.count), now: now)
        }
        guard partials[index].fragments.count == Int(fragment.count) else {
            // A sender that gives one message two sizes loses it.
            remove(at: index)
            dropped += 1
            return nil
        }
        guard partials[index].fragments[Int(fragment.index)] == nil else { return nil }
        partials[index].fragments[Int(fragment.index)] = bytes.copied
        partials[index].missing -= 1
        partials[index].byteCount += bytes.byteCount
        charge(count: 0, bytes: bytes.byteCount, isLatest: header.isLatest)
        if partials[index].missing == 0 {
            return Array(remove(at: index).fragments.compactMap(\.self).joined())
        }
        while ordinary.count > Self.countMaximum || ordinary.bytes > Self.byteMaximum,
            let oldest = partials.firstIndex(where: { $0.expires != nil })
        {
            remove(at: oldest)
            dropped += 1
        }
        return nil
    }

    /// Drops the ordinary messages that are too old, and returns their number.
    mutating func expire(now: Instant) -> UInt64 {
        ordinary.count == 0 ? 0 : removeAll { $0.expires ?? .distantFuture <= now }
    }

    /// Drops the older messages with the same nonzero key, and returns their number.
    mutating func removeSuperseded(by header: FastHeader) -> UInt64 {
        guard !partials.isEmpty, header.key != 0 else { return 0 }
        return removeAll {
            $0.header.channel == header.channel && $0.header.key == header.key
                && $0.header.sequence < header.sequence
        }
    }

    /// Drops the messages of a closed channel, and returns their number.
    mutating func removeAll(of channel: ChannelNumber) -> UInt64 {
        removeAll { $0.header.channel == channel }
    }

    private func index(of header: FastHeader) -> Int? {
        partials.lastIndex {
            $0.header.channel == header.channel && $0.header.key == header.key
                && $0.header.sequence == header.sequence && $0.header.isLatest == header.isLatest
        }
    }

    private mutating func begin(_ header: FastHeader, fragments: Int, now: Instant) -> Int {
        partials.append(
            Partial(
                header: header,
                expires: header.isLatest ? nil : now + Self.ageMaximum,
                fragments: Array(repeating: nil, count: fragments),
                missing: fragments
            )
        )
        charge(count: 1, bytes: 0, isLatest: header.isLatest)
        return partials.count - 1
    }

    private mutating func removeAll(where isSelected: (Partial) -> Bool) -> UInt64 {
        var count: UInt64 = 0
        for index in partials.indices.reversed() where isSelected(partials[index]) {
            remove(at: index)
            count += 1
        }
        return count
    }

    @discardableResult
    private mutating func remove(at index: Int) -> Partial {
        let partial: Partial = partials.remove(at: index)
        charge(count: -1, bytes: -partial.byteCount, isLatest: partial.header.isLatest)
        return partial
    }

    private mutating func charge(count: Int, bytes: Int, isLatest: Bool) {
        if isLatest {
            latest = Usage(count: latest.count + count, bytes: latest.bytes + bytes)
        } else {
            ordinary = Usage(count: ordinary.count + count, bytes: ordinary.bytes + bytes)
        }
        assert(latest.count <= Self.latestCountMaximum && latest.bytes <= Self.latestByteMaximum)
    }
}
