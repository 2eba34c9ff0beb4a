package import MeshContent

/// A file, or a folder behind its manifest, served from where it is.
package struct FileSource: ChunkStorage {
    private struct Part {
        let path: FilePath
        let range: Range<UInt64>
    }

    package let shape: ContentShape
    /// The number of files in a folder; `nil` for a single file.
    package let fileCount: Int?
    /// The links and special files in a folder, which are left out.
    package private(set) var skipped: [FilePath] = []
    package var isMutable: Bool { true }

    private let root: FilePath
    private let header: [UInt8]
    private let parts: [Part]
    /// The latest modification time among the files, in seconds.
    private var modified: Int64 = 0

    /// Lists what is at `path`, which must be free of links.
    package init(_ path: FilePath) throws(ContentSourceError) {
        var (manifest, skipped, modified): (Manifest, [FilePath], Int64) = (Manifest(), [], 0)
        var size: UInt64?
        func list(_ folder: FilePath?) throws(FileError) {
            for name in try (folder.map { path / $0 } ?? path).names()
            where manifest.entries.count <= Manifest.entryLimit {
                let child: FilePath = folder.map { $0 / name } ?? name
                switch try (path / child).kind() {
                case .file(let size, let seconds):
                    manifest.entries.append(Manifest.Entry(path: child, size: size))
                    modified = max(modified, seconds)
                case .directory:
                    manifest.entries.append(Manifest.Entry(path: child, size: nil))
                    try list(child)
                case .other: skipped.append(child)
                }
            }
        }
        do throws(FileError) {
            if case .file(let count, let seconds) = try path.kind() {
                (size, modified) = (count, seconds)
            } else {
                try list(nil)
            }
        } catch {
            throw .system(error)
        }
        try self.init(path, size: size, manifest: manifest)
        (self.skipped, self.modified) = (skipped, modified)
    }

    /// `size` is that of a single file, or `nil` for a folder.
    init(_ path: FilePath, size: UInt64?, manifest: Manifest) throws(ContentSourceError) {
        (root, header) = (path, size == nil ? manifest.encoded : [])
        guard header.count <= Manifest.byteLimit, manifest.entries.count <= Manifest.entryLimit
        else {
            throw .tooManyFiles(limit: Manifest.entryLimit)
        }
        var end: UInt64 = size ?? UInt64(header.count)
        var parts: [Part] = size.map { [Part(path: path, range: 0..<$0)] } ?? []
        for entry in manifest.entries {
            guard let size = entry.size else { continue }
            parts.append(Part(path: path / entry.path, range: end..<end + size))
            end += size
        }
        guard let shape = ContentShape(size: end) else {
            throw .tooLarge(size: end, limit: ContentLimits.sizeMaximum)
        }
        (self.shape, self.parts, fileCount) = (shape, parts, size == nil ? parts.count : nil)
    }

    /// Whether the names, sizes and latest modification time are still as they were listed.
    package var isUnchanged: Bool {
        (try? FileSource(root)).map {
            ($0.header, $0.shape, $0.modified) == (header, shape, modified)
        }
            ?? false
    }

    package func read(chunk: Int) throws(FileError) -> [UInt8]? {
        let start: UInt64 = UInt64(chunk * ContentLimits.chunkBytes)
        let wanted: Range<UInt64> = start..<start + UInt64(shape.byteCount(ofChunk: chunk))
        var bytes: [UInt8] = Array(header.dropFirst(Int(start)).prefix(wanted.count))
        var (low, high): (Int, Int) = (0, parts.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if parts[middle].range.upperBound > start { high = middle } else { low = middle + 1 }
        }
        for part in parts[low...].prefix(while: { $0.range.lowerBound < wanted.upperBound }) {
            let range: Range<UInt64> = wanted.clamped(to: part.range)
            bytes += try part.path.read(range.count, at: range.lowerBound - part.range.lowerBound)
        }
        return bytes
    }

    /// A source is complete, so nothing is fetched into it.
    package func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int? {
        throw FileError(call: "write", code: FileError.Code.exists, path: root.description)
    }
}
