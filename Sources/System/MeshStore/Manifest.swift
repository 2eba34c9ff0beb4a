import MeshWire

/// The list of a folder's contents, which precedes the bytes of its files in a transfer.
///
/// "Wire format" in the manual has the encoding.
struct Manifest: Sendable {
    struct Entry: Hashable, Sendable {
        /// Relative to the folder.
        let path: FilePath
        /// `nil` for a directory or a link.
        let size: UInt64?
        /// `nil` in an offer of format 2, which has no links either.
        var attributes: FileAttributes?
        /// What a symbolic link points to.
        var target: FilePath?
    }

    private enum Kind: UInt8 {
        case plainFile, plainDirectory, file, directory, link
    }

    static let byteLimit: Int = 20 << 20
    static let entryLimit: Int = 200_000
    static let pathLimit: Int = 4095

    var entries: [Entry] = []

    init() {}

    /// Decodes what follows the length; refuses any path or link that could lead out of the folder.
    init(decoding bytes: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes.raw)
        while reader.remaining > 0 {
            let (number, size): (UInt8, UInt64) = (try reader.read(), try reader.read())
            let path: [UInt8] = try reader.readBlob(limit: Self.pathLimit)
            let isSafe: Bool = path.split(separator: 0x2f, omittingEmptySubsequences: false)
                .allSatisfy { !$0.contains(0) && ($0.count > 2 || $0.contains { $0 != 0x2e }) }
            guard isSafe, let kind = Kind(rawValue: number), size <= 1 << 40,
                entries.count < Self.entryLimit
            else { throw .invalid(at: reader.offset) }
            var entry: Entry = Entry(
                path: FilePath(path),
                size: kind == .file || kind == .plainFile ? size : nil
            )
            if kind == .file || kind == .directory {
                entry.attributes = FileAttributes(
                    mode: try reader.read(),
                    seconds: try reader.read(),
                    nanoseconds: try reader.read()
                )
            } else if kind == .link {
                let target: FilePath = FilePath(try reader.readBlob(limit: Self.pathLimit))
                guard Self.staysInside(target, from: entry.path) else {
                    throw .invalid(at: reader.offset)
                }
                entry.target = target
            }
            entries.append(entry)
        }
    }

    /// Whether a link cannot leave the folder, also by way of other links that pass this test.
    ///
    /// That holds if it first climbs no higher than the folder, and then only descends.
    static func staysInside(_ target: FilePath, from link: FilePath) -> Bool {
        let steps: [ArraySlice<UInt8>] = target.bytes.split(separator: 0x2f).filter { $0 != [0x2e] }
        let climbs: Int = steps.prefix { $0 == [0x2e, 0x2e] }.count
        return !target.bytes.isEmpty && target.bytes[0] != 0x2f
            && climbs <= link.bytes.count { $0 == 0x2f }
            && !steps.dropFirst(climbs).contains([0x2e, 0x2e])
    }

    var encoded: [UInt8] {
        var (head, body): (ByteWriter, ByteWriter) = (ByteWriter(), ByteWriter())
        for entry in entries {
            let kind: Kind =
                switch (entry.size, entry.attributes) {
                case _ where entry.target != nil: .link
                case (nil, nil): .plainDirectory
                case (nil, _?): .directory
                case (_?, nil): .plainFile
                case (_?, _?): .file
                }
            body.write(kind.rawValue)
            body.write(entry.size ?? 0)
            body.writeBlob(entry.path.bytes)
            if let target = entry.target {
                body.writeBlob(target.bytes)
            } else if let attributes = entry.attributes {
                body.write(attributes.mode)
                body.write(attributes.seconds)
                body.write(attributes.nanoseconds)
            }
        }
        head.write(UInt32(clamping: body.bytes.count))
        return head.bytes + body.bytes
    }
}
