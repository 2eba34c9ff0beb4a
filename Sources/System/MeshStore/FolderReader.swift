import MeshWire

/// Reads the entries of an offered folder from the bytes of its transfer, for an archive.
///
/// All names are UTF-8, because a ZIP archive with other names cannot be opened everywhere.
package struct FolderReader {
    /// Returns at least one byte of the folder's transfer, from an offset on.
    package typealias Source = (UInt64) throws -> ArraySlice<UInt8>

    package enum Kind {
        case folder
        case file(size: UInt64)
        case link(target: FilePath)
    }

    package enum Part {
        case entry(FilePath, Kind, FileAttributes)
        /// The next bytes of the latest file.
        case contents(ArraySlice<UInt8>)
    }

    private let root: FilePath
    private let read: Source
    private var offset: UInt64 = 0
    /// The entries still to come; `nil` until the manifest is read.
    private var entries: ArraySlice<Manifest.Entry>?
    /// The bytes still to come of the latest file.
    private var remaining: UInt64 = 0
    /// The archive's path for each subfolder.
    private var paths: [FilePath: FilePath] = [:]
    private var taken: Set<FilePath> = []

    /// `name` is that of the archive's top folder.
    package init(named name: String, read: @escaping Source) {
        root = Self.portable(FileName(untrusted: name, isFolder: true).fitted())
        self.read = read
    }

    /// Returns the next part, or `nil` after the last one.
    package mutating func next() throws -> Part? {
        guard entries != nil else {
            try readManifest()
            return .entry(root, .folder, .new(isFolder: true))
        }
        if remaining > 0 {
            let piece: ArraySlice<UInt8> = try take(upTo: Int(min(remaining, 65_536)))
            remaining -= UInt64(piece.count)
            return .contents(piece)
        }
        guard let entry = entries?.popFirst() else { return nil }
        remaining = entry.size ?? 0
        let kind: Kind =
            if let target = entry.target {
                .link(target: Self.portable(target))
            } else if let size = entry.size {
                .file(size: size)
            } else {
                .folder
            }
        return .entry(try place(entry), kind, entry.attributes ?? .new(isFolder: entry.size == nil))
    }

    private mutating func readManifest() throws {
        let length: Int = try take(4).reversed().reduce(0) { $0 << 8 | Int($1) }
        guard length <= Manifest.byteLimit, let manifest = try? Manifest(decoding: take(length))
        else { throw ContentSourceError.badManifest }
        entries = manifest.entries[...]
        taken = Set(
            manifest.entries.map(\.path).filter { Self.portable($0) == $0 }.map { root / $0 }
        )
    }

    private mutating func take(_ count: Int) throws -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count { bytes += try take(upTo: count - bytes.count) }
        return bytes
    }

    private mutating func take(upTo count: Int) throws -> ArraySlice<UInt8> {
        let piece: ArraySlice<UInt8> = try read(offset).prefix(count)
        offset += UInt64(piece.count)
        return piece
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
}
