import FoundationEssentials
import Huddle
import HuddleClient
import MeshContent
package import MeshStore

/// The response to `files.upload`.
package struct UploadedFile: Codable, Sendable {
    /// Percent-encoded; `files.send` takes it.
    package let path: String
}

/// A file that a client passes through the socket, because the node cannot or must not read it itself.
///
/// A connection has one at a time. Once it is offered, the offer's record deletes it.
struct Upload: Sendable {
    let path: FilePath
    private(set) var isComplete: Bool = false
    private var size: UInt64 = 0

    /// Creates the empty file in a folder of its own below `spool`.
    init(named encodedName: String, in spool: FilePath) throws(ControlFailure) {
        let name: FilePath = FilePath(percentEncoded: encodedName)
        guard (1...255).contains(name.bytes.count), !name.bytes.contains(0x2f),
            name != FilePath("."), name != FilePath("..")
        else { throw .request("'name' of 'files.upload' must be a file name without a folder") }
        path = spool / FilePath("upload-\(UInt64.random(in: 0 ... .max))") / name
        do {
            try path.createInNewFolder()
        } catch {
            throw ControlFailure("file", "cannot store \(name): \(error)")
        }
    }

    /// Adds a part in Base64; the last one may have the file's attributes.
    @concurrent
    func appending(
        _ data: String,
        attributes: String?,
        isLast: Bool
    ) async throws(ControlFailure) -> Upload {
        guard let bytes = Data(base64Encoded: data) else {
            throw .request("'data' of 'files.upload' must be Base64")
        }
        var next: Upload = self
        next.size += UInt64(bytes.count)
        next.isComplete = isLast
        guard next.size <= ContentLimits.sizeMaximum else {
            throw ControlFailure("file", "\(path.name) is larger than 64 GiB", exit: 2)
        }
        do {
            try path.write(Array(bytes), at: size)
        } catch {
            throw ControlFailure("file", "cannot store \(path.name): \(error)")
        }
        if isLast {
            (attributes.flatMap(FileAttributes.init(mediaType:)) ?? .new(isFolder: false))
                .apply(to: path, isFolder: false)
        }
        return next
    }

    func discard() { path.parent.remove() }
}

extension Request {
    /// Returns the request for the next part of a file; an empty part ends it.
    package static func upload(
        _ part: [UInt8],
        of name: FilePath,
        attributes: FileAttributes?
    ) -> Request {
        .uploadFile(
            name: name.percentEncoded,
            data: Data(part).base64EncodedString(),
            attributes: part.isEmpty ? attributes?.parameters : nil,
            more: !part.isEmpty
        )
    }
}
