import Foundation
import Glibc
import Huddle
import HuddleConsole

/// The process that provides a temporary folder, and deletes it when its input closes.
///
/// It outlives a runner that is killed, and the node whose home the folder is.
enum FolderKeeper {
    struct Request: Codable, Sendable {
        /// The node whose home the folder is; without one, it stays empty.
        var node: Int?
        /// The seconds after which it is deleted, in case the runner's machine vanishes.
        var lifetime: Double?
    }

    /// The start of the names of the programs' own folders in a home.
    static let dataPrefix: String = "program-"
    /// The most that is kept of the programs' data on one node.
    static let dataLimit: Int = 256 << 20
    private static let blockBytes: Int = 1 << 20

    static func run(_ request: Request, input: LineReader) throws(Failure) {
        let path: String = try makeFolder(isHome: request.node != nil)
        let node: Int = request.node ?? 0
        if let lifetime = request.lifetime {
            onThread {
                Thread.sleep(forTimeInterval: lifetime)
                delete(path)
                _exit(0)
            }
        }
        AgentProcess.emit(Record(node: node, time: -1, event: .done(path)))
        var input: LineReader = input
        while input.next(AgentCommand.self) != nil {
            sendData(in: path) { AgentProcess.emit(Record(node: node, time: -1, event: .file($0))) }
            AgentProcess.emit(Record(node: node, time: -1, event: .done("")))
        }
        delete(path)
    }

    private static func makeFolder(isHome: Bool) throws(Failure) -> String {
        // The path of the control socket in a home must stay short.
        let parent: String? = environment("TMPDIR").flatMap {
            $0.hasPrefix("/") && ($0.utf8.count <= 60 || !isHome) ? $0 : nil
        }
        let path: String = try makeTemporaryDirectory(in: parent ?? "/tmp", prefix: "huddle-lab-")
        guard isHome else { return path }
        for folder in ["\(path)/bin", Places(below: path).runtime] { makeDirectories(folder) }
        try? FileManager.default.createSymbolicLink(
            atPath: "\(path)/bin/huddle",
            withDestinationPath: executable
        )
        return path
    }

    /// If the runner was killed, the node may still be writing.
    private static func delete(_ path: String) {
        for _ in 0..<20 where FileManager.default.fileExists(atPath: path) {
            if (try? FileManager.default.removeItem(atPath: path)) == nil { usleep(50_000) }
        }
    }

    /// Sends the programs' folders and regular files, without the blocks that have only zeros.
    private static func sendData(in home: String, _ send: (FileBlock) -> Void) {
        let paths: [String] = FileManager.default.subpaths(atPath: home) ?? []
        let zeros: Data = Data(count: blockBytes)
        var total: Int = 0
        for path in paths.sorted() where path.hasPrefix(dataPrefix) {
            let attributes: [FileAttributeKey: Any]? = try? FileManager.default.attributesOfItem(
                atPath: "\(home)/\(path)"
            )
            let type: FileAttributeType? = attributes?[.type] as? FileAttributeType
            let mode: Int = (attributes?[.posixPermissions] as? NSNumber)?.intValue ?? 0
            if type == .typeDirectory {
                send(FileBlock(path: path, mode: mode, offset: 0, bytes: nil))
            }
            guard type == .typeRegular,
                let file = FileHandle(forReadingAtPath: "\(home)/\(path)")
            else { continue }
            var offset: UInt64 = 0
            var bytes: Data
            repeat {
                bytes = (try? file.read(upToCount: blockBytes)) ?? Data()
                if bytes != zeros {
                    send(FileBlock(path: path, mode: mode, offset: offset, bytes: bytes))
                    total += bytes.count
                }
                offset += UInt64(bytes.count)
                guard total <= dataLimit else { return }
            } while bytes.count == blockBytes
        }
    }
}

/// A temporary folder of this machine, which is deleted even if this process is killed.
enum ScratchFolder {
    /// Runs `body` with a new folder, and deletes it afterwards.
    static func with<Value>(
        _ body: (RunDirectory) async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        let keeper: AgentChannel = try AgentChannel(
            [AgentRequest.anonymousProgram, "lab", "agent"],
            role: .folder(FolderKeeper.Request()),
            nodes: 0...0,
            subject: "the keeper of a temporary folder"
        ) { _ in }
        do {
            let value: Value = try await body(RunDirectory(keeper.reply()))
            await keeper.kill()
            return value
        } catch {
            await keeper.kill()
            throw error
        }
    }
}
