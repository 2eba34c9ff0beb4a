/// Walks a folder that is to be sent, and notes what has to be left out.
struct FolderListing {
    private(set) var manifest: Manifest = Manifest()
    /// Special files, and links that lead out of the folder.
    private(set) var skipped: [FilePath] = []
    private(set) var unreadable: [FileError] = []

    private let root: FilePath
    /// Whether to leave out attributes and links, as offers of format 2 did.
    private let isPlain: Bool

    init(_ root: FilePath, isPlain: Bool) throws(FileError) {
        (self.root, self.isPlain) = (root, isPlain)
        add(try root.names())
    }

    private mutating func add(_ paths: [FilePath]) {
        for path in paths where manifest.entries.count <= Manifest.entryLimit {
            do { try add(path) } catch { unreadable.append(error) }
        }
    }

    private mutating func add(_ path: FilePath) throws(FileError) {
        let file: FilePath = root / path
        let attributes: FileAttributes? = isPlain ? nil : try FileAttributes(of: file)
        switch try file.kind() {
        case .file(let size, _):
            _ = try file.read(min(Int(size), 1))
            manifest.entries.append(Manifest.Entry(path: path, size: size, attributes: attributes))
        case .directory:
            let names: [FilePath] = try file.names()
            manifest.entries.append(Manifest.Entry(path: path, size: nil, attributes: attributes))
            add(names.map { path / $0 })
        case .other:
            guard !isPlain, let target = innerTarget(of: path) else { return skipped.append(path) }
            manifest.entries.append(Manifest.Entry(path: path, size: nil, target: target))
        }
    }

    /// Returns a link's target, made relative if need be, or `nil` if it is not in the folder.
    private func innerTarget(of link: FilePath) -> FilePath? {
        guard let target = (root / link).linkTarget() else { return nil }
        if Manifest.staysInside(target, from: link) { return target }
        guard let real = try? (root / link).resolved(), real.bytes.starts(with: root.bytes + [0x2f])
        else { return nil }
        let climbs: String = String(repeating: "../", count: link.bytes.count { $0 == 0x2f })
        return FilePath(climbs.utf8 + real.bytes.dropFirst(root.bytes.count + 1))
    }
}
