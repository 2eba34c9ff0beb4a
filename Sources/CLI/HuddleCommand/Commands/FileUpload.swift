import Foundation
import Huddle
import HuddleConsole
import HuddleControl
import MeshStore

/// Passes a file or a pipe through the control socket, for a node that cannot read this account's files.
enum FileUpload {
    /// In Base64, a part fits into one request.
    private static let partBytes: Int = 90_000

    /// Returns the path of the node's copy.
    static func send(_ path: FilePath, to client: ControlClient) throws(Failure) -> FilePath {
        let name: String = "\(path.name)"
        var offset: UInt64 = 0
        do {
            let real: FilePath = try path.resolved()
            guard case .file = try real.kind() else {
                throw Failure(
                    "file",
                    "cannot send \(name): a node of another account takes only files and pipes",
                    hint: "send an archive: tar -c FOLDER | huddle send - --name FOLDER.tar",
                    exit: ExitCode.usage
                )
            }
            return try send(named: path.name, try FileAttributes(of: real), to: client) {
                let part: [UInt8] = try real.read(partBytes, at: offset)
                offset += UInt64(part.count)
                return part
            }
        } catch {
            throw error as? Failure
                ?? Failure("file", "cannot send \(name): \(error)", exit: ExitCode.usage)
        }
    }

    static func send(
        from descriptor: Int32,
        named name: String,
        to client: ControlClient
    ) throws(Failure) -> FilePath {
        do {
            return try send(named: FilePath(name), nil, to: client) {
                try PipedInput.read(from: descriptor, limit: partBytes)
            }
        } catch {
            throw error as? Failure ?? Failure("file", "cannot send \(name): \(error)")
        }
    }

    /// `next` returns no bytes at the end.
    private static func send(
        named name: FilePath,
        _ attributes: FileAttributes?,
        to client: ControlClient,
        next: () throws -> [UInt8]
    ) throws -> FilePath {
        while true {
            let part: [UInt8] = try next()
            let request: Request = .uploadFile(
                name: name.percentEncoded,
                data: Data(part).base64EncodedString(),
                attributes: part.isEmpty ? attributes?.parameters : nil,
                more: !part.isEmpty
            )
            let reply: UploadedFile = try client.ask(request, within: .seconds(60)).decode()
            if part.isEmpty { return FilePath(percentEncoded: reply.path) }
        }
    }
}
