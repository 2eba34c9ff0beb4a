import Huddle
package import HuddleClient
package import MeshStore

// Files and pipes pass through the socket for a node that cannot read this account's files.
extension ControlClient {
    /// In Base64, a part fits into one request.
    private static let partBytes: Int = 90_000

    /// Whether the node is another account's service, which shares no files with this process.
    package func isSharedService() throws(ControlFailure) -> Bool {
        guard isOfAnotherUser else { return false }
        return try ask(.status).decode(Status.self).node.isShared
    }

    /// Returns the path of the node's copy.
    package func upload(_ path: FilePath) throws(ControlFailure) -> FilePath {
        let name: String = "\(path.name)"
        var offset: UInt64 = 0
        do {
            let real: FilePath = try path.resolved()
            guard case .file = try real.kind() else {
                throw ControlFailure(
                    "file",
                    "cannot send \(name): a node of another account takes only files and pipes",
                    hint: "send an archive: tar -c FOLDER | huddle send - --name FOLDER.tar",
                    exit: 2
                )
            }
            return try upload(named: path.name, attributes: FileAttributes(of: real)) { limit in
                let part: [UInt8] = try real.read(limit, at: offset)
                offset += UInt64(part.count)
                return part
            }
        } catch {
            throw error as? ControlFailure
                ?? ControlFailure("file", "cannot send \(name): \(error)", exit: 2)
        }
    }

    /// Uploads the parts that `next` returns, each of at most `limit` bytes, up to an empty one.
    package func upload(
        named name: FilePath,
        attributes: FileAttributes? = nil,
        next: (_ limit: Int) throws -> [UInt8]
    ) throws -> FilePath {
        while true {
            let part: [UInt8] = try next(Self.partBytes)
            let request: Request = .upload(part, of: name, attributes: attributes)
            let reply: UploadedFile = try ask(request, within: .seconds(60)).decode()
            if part.isEmpty { return FilePath(percentEncoded: reply.path) }
        }
    }
}
