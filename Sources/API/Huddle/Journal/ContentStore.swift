import MeshContent
import MeshEngine
import MeshMessaging
import MeshStore
import MeshWire
import Synchronization

/// Does the engine's disk work for attachments, away from the node's thread.
final class ContentStore {
    var reporters: [RequestID: TransferReporter] = [:]
    /// The most recent failure to store a chunk.
    private(set) var failure: JournalError?
    private(set) var files: [ContentID: LazyContentFile] = [:]

    func pin(_ stored: StoredContent, on node: isolated Node) {
        if node.engine.attachments.holding(stored.id) != .all {
            files[stored.id] = LazyContentFile(stored.file, in: node.configuration.places.contents)
        }
        node.handle(.attachment(.pin(stored.id, stored.tree)))
    }

    func removeAll() { files = [:] }

    func handle(_ event: AttachmentEvent, on node: isolated Node) {
        switch event {
        case .allocate(let content, let size):
            // An upload may have supplied the content since the engine emitted the event.
            guard files[content] == nil || node.engine.attachments.holding(content) != .all else {
                return
            }
            files[content] = ContentShape(size: size).map {
                LazyContentFile(in: node.configuration.places.contents, shape: $0)
            }
        case .discard(let content):
            if node.engine.attachments.holding(content) == .none { files[content] = nil }
        case .verify(let part):
            let file: LazyContentFile? = files[part.content]
            Task {
                do throws(FileError) {
                    node.handle(
                        .attachment(.verified(part, try await Self.verify(part, into: file)))
                    )
                } catch {
                    node.contents.failure = JournalError(error, needed: file?.shape.size ?? 0)
                    node.handle(.attachment(.verified(part, .notKept)))
                    node.handle(.attachment(.storageFailed(part.content)))
                }
            }
        case .read(let content, let chunk, let peer):
            let file: LazyContentFile? = files[content]
            Task {
                node.handle(
                    .attachment(
                        .read(
                            content,
                            chunk: chunk,
                            for: peer,
                            bytes: await Self.read(chunk, from: file)
                        )
                    )
                )
            }
        case .holdersChanged(let content, let count):
            for hub in node.registry.hubs {
                for attachment in hub.attachments where attachment.content == content {
                    hub.participation.journal.send(.stateChanged(attachment, holders: count))
                }
            }
        case .progress(let request, let done, let total, let holders, let isBlocked):
            reporters[request]?.report(
                TransferProgress(
                    phase: isBlocked ? .blocked : .fetching,
                    bytesDone: done,
                    bytesTotal: total,
                    holders: holders
                )
            )
        case .finished(let request, _): node.requests.answer(request, with: .attachment(event))
        }
    }

    @concurrent
    private static func verify(
        _ part: ContentExchange.Verification,
        into file: LazyContentFile?
    ) async throws(FileError) -> ContentExchange.Verdict {
        guard StoredContent.hash(part.hash, part.bytes) == part.expected else { return .wrong }
        guard case .chunk(let chunk) = part.part else { return .genuine }
        try file?.file().write(part.bytes, chunk: chunk)
        return file == nil ? .notKept : .genuine
    }

    @concurrent
    private static func read(_ chunk: Int, from file: LazyContentFile?) async -> [UInt8]? {
        try? file?.file().read(chunk: chunk)
    }
}

/// A content file that is created by the first thread that needs it.
final class LazyContentFile: Sendable {
    let shape: ContentShape
    private let directory: String
    private let created: Mutex<ContentFile?>

    init(in directory: String, shape: ContentShape, file: ContentFile? = nil) {
        self.directory = directory
        self.shape = shape
        created = Mutex(file)
    }

    convenience init(_ file: ContentFile, in directory: String) {
        self.init(in: directory, shape: file.shape, file: file)
    }

    func file() throws(FileError) -> ContentFile {
        try created.withLock { created throws(FileError) in
            if let created { return created }
            let file = try ContentFile(in: directory, shape: shape)
            created = file
            return file
        }
    }

    @concurrent
    func open(as content: ContentID) async throws(JournalError) -> Content {
        do { return Content(content, try file()) } catch { throw JournalError(error, needed: 0) }
    }
}
