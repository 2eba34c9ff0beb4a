import MeshWire

/// Creates a received folder's entries, under other names where the disk requires that.
struct FolderWriter {
    private static let noteLimit: Int = 100

    /// Where each entry of the manifest is, relative to the folder.
    private(set) var locations: [FilePath: FilePath] = [:]
    private let root: FilePath
    private var directories: Set<FilePath> = []
    private var firstNotes: [String] = []
    private var noteCount: Int = 0

    /// What differs from the sender's folder, in words for the user.
    var notes: [String] {
        let rest: Int = noteCount - firstNotes.count
        return firstNotes + (rest > 0 ? ["\(rest) more entries were adapted"] : [])
    }

    init(into root: FilePath) { self.root = root }

    /// Writes the entries, whose bytes follow the manifest in `archive`.
    ///
    /// Links come last, so that nothing is written through one.
    mutating func write(
        _ manifest: Manifest,
        from archive: borrowing FileDescriptor
    ) throws(FileError) {
        try root.createDirectory()
        var offset: Int64 = Int64(manifest.encoded.count)
        for entry in manifest.entries where entry.target == nil {
            guard let size = entry.size.map(Int64.init) else {
                _ = try create(entry) { path throws(FileError) in try path.createDirectory() }
                directories.insert(entry.path)
                continue
            }
            let path: FilePath = try create(entry) { path throws(FileError) in
                _ = try path.openForWriting(isNew: true)
            }
            let output: FileDescriptor = try path.openForWriting(isNew: false)
            for done in stride(from: 0, to: size, by: 1 << 20) {
                let count: Int = Int(min(size - done, 1 << 20))
                let bytes: [UInt8] = try archive.read(count, at: offset + done)
                try output.write(bytes.raw)
            }
            offset += size
        }
        for entry in manifest.entries { try link(entry) }
        for entry in manifest.entries where entry.target == nil {
            let isFolder: Bool = entry.size == nil
            let attributes: FileAttributes = entry.attributes ?? .new(isFolder: isFolder)
            if let path = locations[entry.path],
                !attributes.apply(to: root / path, isFolder: isFolder)
            {
                note("this disk cannot keep '\(path)' private")
            }
        }
    }

    private mutating func link(_ entry: Manifest.Entry) throws(FileError) {
        guard let target = entry.target else { return }
        do {
            _ = try create(entry) { path throws(FileError) in try path.createLink(to: target) }
        } catch {
            // A file system without links answers EPERM, ENOSYS or EOPNOTSUPP.
            guard [1, 38, 95].contains(error.code) else { throw error }
            note("this disk cannot store the link '\(entry.path)'")
        }
    }

    /// Finds a name for an entry in the directory that was created for its parent; returns its path.
    private mutating func create(
        _ entry: Manifest.Entry,
        _ make: (FilePath) throws(FileError) -> Void
    ) throws(FileError) -> FilePath {
        let isNested: Bool = entry.path.bytes.contains(0x2f)
        guard locations[entry.path] == nil, !isNested || directories.contains(entry.path.parent)
        else {
            throw FileError(call: "create", code: FileError.Code.exists, path: "\(entry.path)")
        }
        let parent: FilePath? = isNested ? locations[entry.path.parent] : nil
        let folder: FilePath = parent.map { root / $0 } ?? root
        let name: FilePath = try FileName(entry.path.name, isFolder: entry.size == nil)
            .place { name throws(FileError) in try make(folder / name) }
        let location: FilePath = parent.map { $0 / name } ?? name
        locations[entry.path] = location
        if name != entry.path.name { note("'\(entry.path)' is named '\(location)' on this disk") }
        return root / location
    }

    private mutating func note(_ text: String) {
        noteCount += 1
        if noteCount <= Self.noteLimit { firstNotes.append(text) }
    }
}
