import MeshWire

/// How far the other nodes are with each offer, and what this node has told them.
///
/// A report is spread over pages by the offers' IDs, so that a full room's fits, and a change sends one page.
struct ProgressReports {
    typealias Entry = (state: FileState, bytes: UInt64)

    static let pageCount: Int = 16
    /// As many as fit into a latest value.
    private static let entriesPerPage: Int = 630
    /// In the order of their numbers in a report.
    private static let states: [FileState] = [
        .offered, .receiving, .complete, .declined, .failed, .waiting,
    ]

    private var received: [[NodeID: [UInt32: Entry]]] = Array(repeating: [:], count: pageCount)
    private var published: [[UInt8]] = Array(repeating: [], count: pageCount)

    private static func page(of offer: Offer) -> Int { Int(offer.number) % pageCount }

    func entries(for offer: Offer) -> [NodeID: Entry] {
        received[Self.page(of: offer)].compactMapValues { $0[offer.number] }
    }

    /// Takes a peer's page; its last word on each of the `listed` offers stays when it leaves.
    mutating func receive(_ bytes: [UInt8], page: Int, from peer: NodeID, listed: [Offer]) {
        let old: [UInt32: Entry] = received[page][peer] ?? [:]
        var entries: [UInt32: Entry] = [:]
        for offer in listed where Self.page(of: offer) == page {
            entries[offer.number] = old[offer.number]
        }
        var reader: ByteReader = ByteReader(bytes.raw)
        while let number = try? reader.read(UInt32.self), let state = try? reader.read(UInt8.self),
            let count = try? reader.read(UInt64.self), state < Self.states.count
        {
            entries[number] = (Self.states[Int(state)], count)
        }
        received[page][peer] = entries.isEmpty ? nil : entries
    }

    mutating func forget(_ offer: Offer) {
        let page: Int = Self.page(of: offer)
        for peer in received[page].keys {
            received[page][peer]?[offer.number] = nil
            if received[page][peer]?.isEmpty == true { received[page][peer] = nil }
        }
    }

    /// Encodes this node's progress, and returns the pages that differ from the published ones.
    func changedPages(_ own: [(offer: Offer, entry: Entry)]) -> [(page: Int, bytes: [UInt8])] {
        Dictionary(grouping: own) { Self.page(of: $0.offer) }.sorted { $0.key < $1.key }.compactMap
        { page, items in
            var writer: ByteWriter = ByteWriter()
            for (offer, entry) in items.suffix(Self.entriesPerPage) {
                writer.write(offer.number)
                writer.write(UInt8(Self.states.firstIndex(of: entry.state) ?? 0))
                writer.write(entry.bytes)
            }
            return writer.bytes == published[page] ? nil : (page, writer.bytes)
        }
    }

    mutating func didPublish(_ bytes: [UInt8], page: Int) { published[page] = bytes }
}
