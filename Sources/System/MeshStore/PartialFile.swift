import CLinux
package import MeshContent
import MeshWire

/// A download in a hidden file of its target folder.
///
/// It keeps no index of its chunks. After a crash, hashing the file shows which are there.
package final class PartialFile: ChunkStorage {
    /// A download that has got its name.
    package struct Delivery: Sendable {
        package let path: FilePath
        /// Serves it to others.
        package let source: FileSource
        /// What this disk could not store as it was sent, in words for the user.
        package let notes: [String]
    }

    package let shape: ContentShape
    package var isMutable: Bool { false }
    package let verifier: ChunkVerifier? = ChunkVerifier()
    private let path: FilePath
    private let file: FileDescriptor

    package init(at path: FilePath, shape: ContentShape) throws(FileError) {
        let folder: FilePath = path.parent
        try folder.createDirectories()
        (self.shape, self.path) = (shape, path)
        // An interrupted delivery may have made it read-only.
        if case .file(_, let seconds)? = try? path.kind() {
            FileAttributes(mode: 0o600, seconds: seconds).apply(to: path, isFolder: false)
        }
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
        // The disk works during the transfer, so that the final sync has little left to do.
        if chunk % 256 == 255 { _ = linux_start_writeback(file.number) }
        return nil
    }

    /// Gives the complete download its attributes, and a name that is not taken.
    @concurrent
    package func deliver(
        as name: String,
        isFolder: Bool,
        attributes: FileAttributes? = nil
    ) async throws(ContentSourceError) -> Delivery {
        let manifest: Manifest? = isFolder ? try readManifest() : nil
        let staged: FilePath = isFolder ? FilePath(path.bytes + ".d".utf8) : path
        let wanted: FileName = FileName(untrusted: name, isFolder: isFolder)
        var writer: FolderWriter = FolderWriter(into: staged)
        let (target, isPrivacyKept): (FilePath, Bool)
        do throws(FileError) {
            try checked("ftruncate", file.path, linux_truncate(file.number, Int64(shape.size)))
            if let manifest {
                staged.remove()
                try writer.write(manifest, from: file)
            }
            isPrivacyKept = (attributes ?? .new(isFolder: isFolder))
                .apply(to: staged, isFolder: isFolder)
            try checked("fsync", file.path, (isFolder ? linux_sync_all : linux_sync)(file.number))
            target = try staged.rename(toUnused: wanted)
        } catch {
            if isFolder { staged.remove() }
            throw .system(error)
        }
        if isFolder { path.remove() }
        var notes: [String] = writer.notes
        if !isPrivacyKept { notes.insert("this disk cannot keep '\(target.name)' private", at: 0) }
        if target.name != FilePath(name) {
            notes.insert("'\(name)' is named '\(target.name)' here", at: 0)
        }
        var source: FileSource =
            if let manifest {
                try FileSource(target, manifest: manifest, locations: writer.locations)
            } else {
                FileSource(target, shape: shape)
            }
        source.verifier = verifier
        return Delivery(path: target, source: source, notes: notes)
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
}
