import Huddle
import HuddleConsole
import HuddleControl
import MeshContent
import MeshStore
import MeshWire

extension HTTPResponse {
    /// A file or folder that is complete on this machine.
    init(stored info: FileInfo, for request: HTTPRequest) throws {
        guard info.state == .complete,
            let path = info.encodedPath.map(FilePath.init(percentEncoded:))
                ?? info.path.map({ FilePath($0) })
        else { throw HTTPError(409, "that file has not been received") }
        guard info.files == nil else {
            let folder: FileSource = try FileSource(path)
            // What was unreadable when the folder was sent is no part of the offer.
            guard folder.fileCount ?? 0 >= info.files ?? 0,
                folder.unreadable.isEmpty || folder.shape.size == info.bytes
            else { throw HTTPError(410, "some files of that folder are gone or cannot be read") }
            try self.init(folder: info.name) { offset in
                let (chunk, start) = Int(offset).quotientAndRemainder(
                    dividingBy: ContentLimits.chunkBytes
                )
                guard let bytes = try folder.read(chunk: chunk),
                    bytes.count == folder.shape.byteCount(ofChunk: chunk)
                else { throw ContentSourceError.changedWhileReading }
                return bytes[start...]
            }
            return
        }
        let file: OpenFile = try OpenFile(reading: path)
        guard file.size == info.bytes else {
            throw HTTPError(410, "that file has changed since it was sent")
        }
        let attributes: FileAttributes = try FileAttributes(of: path)
        self.init(
            file: info.name,
            size: file.size,
            version: "\(info.id)-\(attributes.seconds)-\(attributes.nanoseconds)",
            for: request,
            read: file.read
        )
    }

    /// A file or folder that is fetched from the room while it is sent.
    init(streamed info: FileInfo, from lease: GuestDownloads.Lease, for request: HTTPRequest) throws
    {
        if info.files == nil {
            self.init(
                file: info.name,
                size: info.bytes,
                version: lease.version,
                for: request,
                read: lease.read
            )
        } else {
            try self.init(folder: info.name, read: lease.read)
        }
    }

    /// A ZIP archive that is made from the bytes of a folder's transfer while it is sent.
    private init(
        folder name: String,
        read: @escaping @Sendable (UInt64) throws -> ArraySlice<UInt8>
    ) throws(HTTPError) {
        let writer: ZipWriter = try ZipWriter(FolderReader(named: name, read: read))
        self.init(file: name + ".zip", type: "application/zip") { _ in try writer.read()[...] }
    }
}
