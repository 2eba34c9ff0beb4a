package import MeshContent
import MeshWire

/// A file, or a folder behind its manifest, served from where it is.
package struct FileSource: ChunkStorage {
    private struct Part {
        let path: FilePath
        let range: Range<UInt64>
    }

    package let shape: ContentShape
    /// The number of files in a folder; `nil` for a single file.
    package let fileCount: Int?
    /// The special files in a folder and the links that lead out of it, which are left out.
    package private(set) var skipped: [FilePath] = []
    /// Why other entries of a folder are left out.
    package private(set) var unreadable: [FileError] = []
    /// Those of the file or of the folder itself, when it was listed.
    package private(set) var attributes: FileAttributes?
    package var isMutable: Bool { true }
    package internal(set) var verifier: ChunkVerifier? = ChunkVerifier()

    private let root: FilePath
    private let header: [UInt8]
    private let parts: [Part]

    /// Lists what is at `path`, which must be free of links.
    ///
    /// With `isPlain`, a folder has the bytes that it had in an offer of format 2.
    package init(_ path: FilePath, isPlain: Bool = false) throws(ContentSourceError) {
        let (kind, attributes, listing): (FilePath.Kind, FileAttributes, FolderListing?)
        do throws(FileError) {
            (kind, attributes) = (try path.kind(), try FileAttributes(of: path))
            if case .file = kind {
                listing = nil
            } else {
                listing = try FolderListing(path, isPlain: isPlain)
            }
        } catch {
            throw .system(error)
        }
        if case .file(let size, _) = kind {
            self.init(path, shape: try Self.shape(size))
        } else {
            try self.init(path, manifest: listing?.manifest ?? Manifest(), locations: [:])
        }
        (skipped, unreadable) = (listing?.skipped ?? [], listing?.unreadable ?? [])
        self.attributes = attributes
    }

    /// Restores a folder from its ``index``.
    package init(_ path: FilePath, index: [UInt8]) throws(ContentSourceError) {
        var reader: ByteReader = ByteReader(index.raw)
        var locations: [FilePath: FilePath] = [:]
        let manifest: Manifest
        do throws(WireError) {
            let header: [UInt8] = try reader.readBlob(limit: Manifest.byteLimit)
            manifest = try Manifest(decoding: Array(header.dropFirst(4)))
            for entry in manifest.entries where entry.size != nil {
                locations[entry.path] = FilePath(try reader.readBlob(limit: Manifest.pathLimit))
            }
        } catch {
            throw .badManifest
        }
        try self.init(path, manifest: manifest, locations: locations)
    }

    /// A single file.
    init(_ path: FilePath, shape: ContentShape) {
        (root, header, self.shape, fileCount) = (path, [], shape, nil)
        parts = [Part(path: path, range: 0..<shape.size)]
    }

    /// A folder; `locations` has the entries that have other paths on this disk.
    init(
        _ path: FilePath,
        manifest: Manifest,
        locations: [FilePath: FilePath]
    ) throws(ContentSourceError) {
        (root, header) = (path, manifest.encoded)
        guard header.count <= Manifest.byteLimit, manifest.entries.count <= Manifest.entryLimit
        else {
            throw .tooManyFiles(limit: Manifest.entryLimit)
        }
        var (end, parts): (UInt64, [Part]) = (UInt64(header.count), [])
        for entry in manifest.entries {
            guard let size = entry.size else { continue }
            let location: FilePath = locations[entry.path] ?? entry.path
            parts.append(Part(path: path / location, range: end..<end + size))
            end += size
        }
        (shape, self.parts, fileCount) = (try Self.shape(end), parts, parts.count)
    }

    private static func shape(_ size: UInt64) throws(ContentSourceError) -> ContentShape {
        guard let shape = ContentShape(size: size) else {
            throw .tooLarge(size: size, limit: ContentLimits.sizeMaximum)
        }
        return shape
    }

    /// A folder's manifest and the paths of its files on this disk; `nil` for a single file.
    ///
    /// Listing a copy again would give other bytes, because disks change names, modes and times.
    package var index: [UInt8]? {
        guard fileCount != nil else { return nil }
        var writer: ByteWriter = ByteWriter()
        writer.writeBlob(header)
        for part in parts {
            writer.writeBlob(Array(part.path.bytes.dropFirst(root.bytes.count + 1)))
        }
        return writer.bytes
    }

    /// Whether the names, sizes and attributes are still as they were listed.
    package var isUnchanged: Bool {
        guard let current = try? FileSource(root) else { return false }
        return (current.header, current.shape) == (header, shape)
            && (fileCount != nil || current.attributes == attributes)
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
            let offset: UInt64 = range.lowerBound - part.range.lowerBound
            let piece: [UInt8] = try part.path.read(range.count, at: offset)
            if bytes.isEmpty { bytes = piece } else { bytes += piece }
        }
        return bytes
    }

    /// A source is complete, so nothing is fetched into it.
    package func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int? {
        throw FileError(call: "write", code: FileError.Code.exists, path: root.description)
    }
}
