import CLinux
package import MeshContent
import MeshWire

/// A download in a hidden file of its target folder.
///
/// It keeps no index of its chunks. After a crash, hashing the file shows which are there.
package final class PartialFile: ChunkStorage {
    package let shape: ContentShape
    package var isMutable: Bool { false }
    private let path: FilePath
    private let file: FileDescriptor

    package init(at path: FilePath, shape: ContentShape) throws(FileError) {
        let folder: FilePath = path.parent
        try folder.createDirectories()
        (self.shape, self.path) = (shape, path)
        file = try path.openForWriting(isNew: false)
        let free: UInt64 = ContentFile.freeBytes(at: folder.description)
        if free > 0, free + UInt64(try file.status().byte_count) < shape.size {
            throw FileError(call: "write", code: FileError.Code.noSpace, path: folder.description)
        }
    }

    package func read(chunk: Int) throws(FileError) -> [UInt8]? {
        try file.read(shape.byteCount(ofChunk: chunk), at: Int64(chunk * ContentLimits.chunkBytes))
    }

    package func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int? {
        try file.write(bytes.raw, at: Int64(chunk * ContentLimits.chunkBytes))
        return nil
    }

    /// Gives the complete download a name that is not taken, and returns it as a source for others.
    @concurrent
    package func deliver(
        as name: String,
        isFolder: Bool
    ) async throws(ContentSourceError) -> (path: FilePath, source: FileSource) {
        let manifest: Manifest = isFolder ? try readManifest() : Manifest()
        let staged: FilePath = isFolder ? FilePath(path.bytes + ".d".utf8) : path
        let target: FilePath
        do throws(FileError) {
            try checked("ftruncate", file.path, linux_truncate(file.number, Int64(shape.size)))
            if isFolder { try unpack(manifest, into: staged) }
            try checked("fsync", file.path, (isFolder ? linux_sync_all : linux_sync)(file.number))
            target = try move(staged, toUnused: Self.safeName(name), isFolder: isFolder)
        } catch {
            if isFolder { staged.remove() }
            throw .system(error)
        }
        if isFolder { path.remove() }
        return (
            target, try FileSource(target, size: isFolder ? nil : shape.size, manifest: manifest)
        )
    }

    /// A name from a peer as one visible path component.
    private static func safeName(_ name: String) -> FilePath {
        let bytes: [UInt8] = name.utf8.map { $0 == 0x2f || $0 < 0x20 || $0 == 0x7f ? 0x5f : $0 }
        return FilePath(([0x2e, 0x2d, nil].contains(bytes.first) ? [0x5f] : []) + bytes)
    }

    private func move(
        _ staged: FilePath,
        toUnused name: FilePath,
        isFolder: Bool
    ) throws(FileError) -> FilePath {
        let (stem, suffix): ([UInt8], [UInt8]) = isFolder ? (name.bytes, []) : name.nameParts
        var (target, copy): (FilePath, Int) = (path.parent / name, 1)
        while try !staged.move(to: target) {
            copy += 1
            target = path.parent / FilePath(stem + " (\(copy))".utf8 + suffix)
        }
        return target
    }

    private func readManifest() throws(ContentSourceError) -> Manifest {
        guard let head = try? file.read(4, at: 0),
            case let length = head.reversed().reduce(0, { $0 << 8 | Int($1) }),
            length <= Manifest.byteLimit,
            let manifest = try? Manifest(decoding: file.read(length, at: 4)),
            manifest.entries.reduce(UInt64(manifest.encoded.count), { $0 + ($1.size ?? 0) })
                == shape.size, manifest.encoded.count == length + 4
        else { throw .badManifest }
        return manifest
    }

    /// The folder is new and gets no links, so no path in it can lead elsewhere.
    private func unpack(_ manifest: Manifest, into folder: FilePath) throws(FileError) {
        folder.remove()
        try folder.createDirectories()
        var offset: Int64 = Int64(manifest.encoded.count)
        for entry in manifest.entries {
            guard let size = entry.size.map(Int64.init) else {
                try (folder / entry.path).createDirectories()
                continue
            }
            let output: FileDescriptor = try (folder / entry.path).openForWriting(isNew: true)
            for done in stride(from: 0, to: size, by: 1 << 20) {
                let bytes: [UInt8] = try file.read(
                    Int(min(size - done, 1 << 20)),
                    at: offset + done
                )
                try output.write(bytes.raw)
            }
            offset += size
        }
    }
}
