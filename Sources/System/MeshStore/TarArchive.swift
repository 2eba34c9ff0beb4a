import MeshWire

/// Rewrites the bytes of an offered folder as a GNU tar archive, whose names are all UTF-8.
package struct TarArchive {
    /// Returns at least one byte of the folder's transfer, from an offset on.
    package typealias Reader = (UInt64) throws -> ArraySlice<UInt8>

    private static let blockBytes: Int = 512

    private let root: FilePath
    private let read: Reader
    private var offset: UInt64 = 0
    /// The archive's path for each of the folder's, and the reverse.
    private var paths: [FilePath: FilePath] = [:]
    private var taken: Set<FilePath> = []

    /// `name` is that of the archive's top folder.
    package init(named name: String, read: @escaping Reader) {
        let top: FilePath = FileName(untrusted: name, isFolder: true).fitted()
        (root, self.read) = (Self.portable(top), read)
    }

    /// Passes the whole archive to `write`, piece by piece.
    package mutating func write(to write: ([UInt8]) throws -> Void) throws {
        let length: Int = try take(4).reversed().reduce(0) { $0 << 8 | Int($1) }
        guard length <= Manifest.byteLimit, let manifest = try? Manifest(decoding: take(length))
        else { throw ContentSourceError.badManifest }
        taken = Set(
            manifest.entries.map(\.path).filter { Self.portable($0) == $0 }.map { root / $0 }
        )
        try write(Self.header(root, type: "5", attributes: .new(isFolder: true)))
        for entry in manifest.entries {
            let type: Unicode.Scalar = entry.target != nil ? "2" : entry.size != nil ? "0" : "5"
            let size: UInt64 = entry.size ?? 0
            try write(
                Self.header(
                    place(entry),
                    type: type,
                    size: size,
                    target: entry.target.map(Self.portable),
                    attributes: entry.attributes ?? .new(isFolder: entry.size == nil)
                )
            )
            for start in stride(from: 0, to: size, by: 65_536) {
                try write(Self.padded(take(Int(min(size - start, 65_536)))))
            }
        }
        try write(Array(repeating: 0, count: 2 * Self.blockBytes))
    }

    private mutating func take(_ count: Int) throws -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            let piece: ArraySlice<UInt8> = try read(offset).prefix(count - bytes.count)
            bytes += piece
            offset += UInt64(piece.count)
        }
        return bytes
    }

    /// Returns an entry's path in the archive; an adapted name is numbered if another entry has it.
    private mutating func place(_ entry: Manifest.Entry) throws(FileError) -> FilePath {
        let isNested: Bool = entry.path.bytes.contains(0x2f)
        let parent: FilePath =
            isNested ? paths[entry.path.parent] ?? root / Self.portable(entry.path.parent) : root
        var name: FilePath = Self.portable(entry.path.name)
        if name != entry.path.name {
            name = try FileName(name, isFolder: entry.size == nil).place { name throws(FileError) in
                guard !taken.insert(parent / name).inserted else { return }
                throw FileError(call: "open", code: FileError.Code.exists, path: "\(name)")
            }
        }
        if entry.size == nil { paths[entry.path] = parent / name }
        return parent / name
    }

    /// Reads names that are not UTF-8 as Latin-1, and replaces backslashes, at which Windows would split them.
    private static func portable(_ path: FilePath) -> FilePath {
        let names: [[UInt8]] = path.bytes.split(separator: 0x2f).map { name in
            let text: String =
                String(validating: name, as: UTF8.self)
                ?? String(String.UnicodeScalarView(name.map(Unicode.Scalar.init)))
            return text.utf8.map { $0 == 0x5c ? 0x5f : $0 }
        }
        return FilePath(names.joined(separator: [0x2f]))
    }

    /// Names go into entries of their own, which have no limit of length.
    private static func header(
        _ path: FilePath,
        type: Unicode.Scalar,
        size: UInt64 = 0,
        target: FilePath? = nil,
        attributes: FileAttributes
    ) -> [UInt8] {
        func longName(_ name: FilePath, type: Unicode.Scalar) -> [UInt8] {
            block(type: type, size: UInt64(name.bytes.count + 1), attributes)
                + padded(name.bytes + [0])
        }
        return (target.map { longName($0, type: "K") } ?? []) + longName(path, type: "L")
            + block(type: type, size: size, attributes)
    }

    private static func block(
        type: Unicode.Scalar,
        size: UInt64,
        _ attributes: FileAttributes
    ) -> [UInt8] {
        var block: [UInt8] = Array(repeating: 0, count: blockBytes)
        func put(_ text: String, at start: Int) {
            block.replaceSubrange(start..<start + text.utf8.count, with: text.utf8)
        }
        put("_", at: 0)
        put(String(attributes.mode, radix: 8), at: 100)
        // Twelve octal digits hold less than 64 GiB, and so any file of a folder.
        put(String(String(size, radix: 8).suffix(12)), at: 124)
        put(String(min(max(attributes.seconds, 0), 1 << 32), radix: 8), at: 136)
        put("        \(type)_", at: 148)
        put("ustar  ", at: 257)
        put(String(block.reduce(0) { $0 + Int($1) }, radix: 8) + "\0", at: 148)
        return block
    }

    private static func padded(_ bytes: [UInt8]) -> [UInt8] {
        bytes + repeatElement(0, count: -bytes.count & (blockBytes - 1))
    }
}
