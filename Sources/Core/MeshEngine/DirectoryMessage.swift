package import MeshWire

/// Where a member sees the others: CONTROL machine 3.
///
/// The reply to a ``Directory`` query, so that a mesh forms where multicast does not pass. Addresses named
/// by members are hints: the handshake decides. The sender also offers to relay to each node that it lists.
///
/// ```
/// n v · n × ( NodeID 32 · address 16 · port u16 )
/// ```
package struct DirectoryMessage: Hashable, Sendable {
    /// A node and an address it answered from.
    package struct Entry: Hashable, Sendable {
        package var nodeID: NodeID
        package var address: SocketAddress

        package init(nodeID: NodeID, address: SocketAddress) {
            self.nodeID = nodeID
            self.address = address
        }
    }

    /// At most ``entryLimit`` entries, so that the message fits a CONTROL frame.
    package var entries: [Entry]

    /// Entries of 50 bytes that fit the 1,100 bytes of a control message.
    package static let entryLimit = 20

    package init(entries: [Entry]) {
        self.entries = Array(entries.prefix(Self.entryLimit))
    }

    package init(reading bytes: RawSpan) throws(WireError) {
        var reader = ByteReader(bytes)
        let count = try reader.readCount(limit: Self.entryLimit)
        entries = []
        for _ in 0..<count {
            let nodeID: NodeID = try reader.read()
            entries.append(Entry(nodeID: nodeID, address: try SocketAddress(reading: &reader)))
        }
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 8 + entries.count * 50)
        writer.writeCount(entries.count)
        for entry in entries {
            writer.write(entry.nodeID)
            writer.write(entry.address.wireBytes)
        }
        return writer.bytes
    }
}
