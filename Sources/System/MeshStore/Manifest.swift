import MeshWire

/// The list of a folder's contents, which precedes the bytes of its files in a transfer.
///
/// It is `length u32`, then for each entry `isDirectory u8 · size u64 · blob path`.
struct Manifest: Sendable {
    struct Entry: Hashable, Sendable {
        /// Relative to the folder.
        let path: FilePath
        /// `nil` for a directory.
        let size: UInt64?
    }

    static let byteLimit: Int = 16 << 20
    static let entryLimit: Int = 200_000

    var entries: [Entry] = []

    init() {}

    /// Decodes what follows the length; refuses any path that could lead out of the folder.
    init(decoding bytes: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes.raw)
        while reader.remaining > 0 {
            let (isDirectory, size): (UInt8, UInt64) = (try reader.read(), try reader.read())
            let path: [UInt8] = try reader.readBlob(limit: 4095)
            let isSafe: Bool = path.split(separator: 0x2f, omittingEmptySubsequences: false)
                .allSatisfy { !$0.contains(0) && ($0.count > 2 || $0.contains { $0 != 0x2e }) }
            guard isSafe, isDirectory <= 1, size <= 1 << 40, entries.count < Self.entryLimit else {
                throw .invalid(at: reader.offset)
            }
            entries.append(Entry(path: FilePath(path), size: isDirectory == 1 ? nil : size))
        }
    }

    var encoded: [UInt8] {
        var (head, body): (ByteWriter, ByteWriter) = (ByteWriter(), ByteWriter())
        for entry in entries {
            body.write(UInt8(entry.size == nil ? 1 : 0))
            body.write(entry.size ?? 0)
            body.writeBlob(entry.path.bytes)
        }
        head.write(UInt32(clamping: body.bytes.count))
        return head.bytes + body.bytes
    }
}
