/// Where a datagram goes.
@usableFromInline
package enum Destination: Hashable, Sendable {
    /// To one address, from the local address that faces it.
    case address(SocketAddress)
    /// To everybody near: the discovery groups of every interface (`10-security.md` §8).
    case discovery
    /// To one address, from the discovery port.
    case discoveryReply(SocketAddress)
}

/// Datagrams to send, back to back in one piece of memory that is used again and again.
///
/// Runs of equal size to one destination stand next to each other, which is what `UDP_SEGMENT` wants.
@usableFromInline
package struct DatagramBatch: Sendable {
    /// One datagram of the batch.
    package struct Entry: Hashable, Sendable {
        /// Where it goes.
        package var destination: Destination
        /// Where its bytes start in the batch's memory.
        package var offset: Int
        /// How many bytes it has.
        package var byteCount: Int
        /// The local IP address to send from; `nil` lets the system choose.
        package var source: SocketAddress?
        /// Whether it must not share a send with others, whose total a firewall may take for its size.
        package var standsAlone: Bool = false
    }

    /// The datagrams, in the order they should leave.
    package private(set) var entries: [Entry] = []
    /// The bytes of all datagrams.
    @usableFromInline package internal(set) var storage: [UInt8] = []

    package init() {}

    package var isEmpty: Bool { entries.isEmpty }

    /// Whether any datagram is for the discovery sockets.
    package var hasDiscovery: Bool {
        entries.contains { if case .address = $0.destination { false } else { true } }
    }

    /// Whether any datagram goes to an address of this family.
    package func hasDatagrams(forIPv4 isIPv4: Bool) -> Bool {
        entries.contains {
            if case .address(let address) = $0.destination {
                address.isIPv4 == isIPv4
            } else {
                false
            }
        }
    }

    /// The bytes of one datagram, copied.
    package func bytes(of entry: Entry) -> [UInt8] {
        Array(storage[entry.offset..<entry.offset + entry.byteCount])
    }

    /// Appends a datagram.
    package mutating func append(_ bytes: some Collection<UInt8>, to destination: Destination) {
        entries.append(
            Entry(destination: destination, offset: storage.count, byteCount: bytes.count)
        )
        storage.append(contentsOf: bytes)
    }

    /// Appends a datagram.
    package mutating func append(
        _ bytes: [UInt8],
        to destination: Destination,
        from source: SocketAddress? = nil
    ) {
        entries.append(
            Entry(
                destination: destination,
                offset: storage.count,
                byteCount: bytes.count,
                source: source
            )
        )
        storage.append(contentsOf: bytes)
    }

    /// Appends a datagram that `fill` writes behind `storage`'s end; nothing if it writes nothing.
    @inlinable
    @inline(__always)
    package mutating func append(
        to destination: Destination,
        from source: SocketAddress? = nil,
        filling fill: (inout [UInt8]) -> Void
    ) {
        let offset = storage.count
        fill(&storage)
        if storage.count > offset { list(from: offset, to: destination, source: source) }
    }

    @usableFromInline
    mutating func list(from offset: Int, to destination: Destination, source: SocketAddress?) {
        entries.append(
            Entry(
                destination: destination,
                offset: offset,
                byteCount: storage.count - offset,
                source: source
            )
        )
    }

    /// Returns a batch of the selected datagrams, which shares this one's memory.
    package func filter(_ isIncluded: (Entry, RawSpan) -> Bool) -> DatagramBatch {
        var selection: DatagramBatch = self
        selection.entries = []
        let bytes: RawSpan = storage.raw
        for entry in entries
        where isIncluded(entry, bytes.extracting(entry.offset..<entry.offset + entry.byteCount)) {
            selection.entries.append(entry)
        }
        return selection
    }

    /// Keeps the last datagram from sharing a send.
    package mutating func isolateLast() {
        if !entries.isEmpty { entries[entries.count - 1].standsAlone = true }
    }

    /// Forgets the datagrams and keeps the memory.
    package mutating func removeAll() {
        entries.clear()
        storage.removeAll(keepingCapacity: true)
    }
}
