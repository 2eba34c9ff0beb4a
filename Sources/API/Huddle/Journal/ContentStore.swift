import MeshContent
import MeshEngine
import MeshMessaging
import MeshStore
import MeshWire
import Synchronization

/// Does the engine's disk work for attachments, away from the node's thread.
final class ContentStore {
    private typealias Arrival = (part: ContentExchange.Verification, file: (any ChunkStorage)?)
    private typealias Receipt = Result<(ContentExchange.Verdict, evicted: Int?), FileError>

    private struct Read: Sendable {
        let content: ContentID
        let chunk: Int
        let peer: NodeID
        let file: (any ChunkStorage)?
        /// What the chunk must hash to, if its file may have changed.
        let leaf: Digest?

        func perform() -> [UInt8]? {
            guard let leaf else { return try? file?.read(chunk: chunk) }
            return file?.read(chunk: chunk, expecting: leaf)
        }
    }

    var reporters: [RequestID: TransferReporter] = [:]
    /// The most recent failure to store a chunk.
    private(set) var failure: JournalError?
    private(set) var files: [ContentID: LazyContentFile] = [:]
    /// Content in the application's own storage, which takes the place of ``files``.
    var external: [ContentID: any ChunkStorage] = [:]
    /// The external content whose storage failed, and why.
    var errors: [ContentID: ContentSourceError] = [:]

    /// The number of open streams that use each cache in ``external``.
    private var streamCounts: [ContentID: Int] = [:]
    private let arrivals: BatchQueue<Arrival, Receipt> = BatchQueue(
        work: { ContentStore.verify($0.part, into: $0.file) },
        finish: { arrival, receipt, node in node.contents.finish(arrival, receipt, on: node) }
    )
    private let reads: BatchQueue<Read, [UInt8]?> = BatchQueue(
        work: { $0.perform() },
        finish: { read, bytes, node in node.contents.finish(read, bytes, on: node) }
    )

    private func storage(of content: ContentID) -> (any ChunkStorage)? {
        external[content] ?? files[content]
    }

    func pin(_ stored: StoredContent, on node: isolated Node) {
        if node.driver.engine.attachments.holding(stored.id) != .all {
            files[stored.id] = LazyContentFile(stored.file, in: node.configuration.places.contents)
        }
        node.handle(.attachment(.pin(stored.id, stored.tree)))
    }

    /// Counts a stream that reads from a content's cache; a new cache starts at zero.
    func retainCache(of content: ContentID, isNew: Bool) {
        streamCounts[content] = (isNew ? 0 : streamCounts[content] ?? 0) + 1
    }

    /// Ends one ``retainCache(of:isNew:)``; the last one stops the fetch and frees the cache.
    func releaseCache(of content: ContentID, on node: isolated Node) {
        streamCounts[content]? -= 1
        guard streamCounts[content] == 0 else { return }
        (external[content], streamCounts[content]) = (nil, nil)
        node.handle(.attachment(.storageFailed(content)))
    }

    func removeAll() { (files, external, errors, streamCounts) = ([:], [:], [:], [:]) }

    func handle(_ event: AttachmentEvent, on node: isolated Node) {
        switch event {
        case .allocate(let content, _) where external[content] != nil:
            guard let file = external[content] as? PartialFile,
                let tree = node.driver.engine.attachments.tree(of: content)
            else { return }
            Task {
                let chunks: [Int] = await file.verifiedChunks(of: tree)
                guard node.contents.external[content] as? PartialFile === file else { return }
                node.handle(.attachment(.resume(content, chunks: chunks)))
            }
        case .allocate(let content, let size):
            // An upload may have supplied the content since the engine emitted the event.
            guard files[content] == nil || node.driver.engine.attachments.holding(content) != .all
            else {
                return
            }
            files[content] = ContentShape(size: size).map {
                LazyContentFile(in: node.configuration.places.contents, shape: $0)
            }
        case .discard(let content):
            guard !node.driver.engine.attachments.known.contains(content) else { return }
            (files[content], external[content], streamCounts[content]) = (nil, nil, nil)
        case .verify(let part): arrivals.add((part, storage(of: part.content)), on: node)
        case .read(let content, let chunk, let peer):
            let file: (any ChunkStorage)? = storage(of: content)
            let leaf: Digest? =
                file?.isMutable == true
                ? node.driver.engine.attachments.tree(of: content)?.leaf(chunk) : nil
            let read: Read = Read(
                content: content,
                chunk: chunk,
                peer: peer,
                file: file,
                leaf: leaf
            )
            reads.add(read, on: node)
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
        case .finished(let request, _): node.driver.answer(request, with: .attachment(event))
        }
    }

    private func fail(_ content: ContentID, _ error: ContentSourceError, on node: isolated Node) {
        if external[content] != nil { errors[content] = error }
        node.handle(.attachment(.storageFailed(content)))
    }

    private static func verify(
        _ part: ContentExchange.Verification,
        into file: (any ChunkStorage)?
    ) -> Receipt {
        guard StoredContent.hash(part.hash, part.bytes) == part.expected else {
            return .success((.wrong, nil))
        }
        guard case .chunk(let chunk) = part.part else { return .success((.genuine, nil)) }
        guard let file else { return .success((.notKept, nil)) }
        file.verifier?.remember(part.bytes, chunk: chunk, leaf: part.expected)
        return Result { () throws(FileError) in (.genuine, try file.store(part.bytes, chunk: chunk))
        }
    }

    private func finish(_ arrival: Arrival, _ receipt: Receipt, on node: isolated Node) {
        let part: ContentExchange.Verification = arrival.part
        switch receipt {
        case .success(let (verdict, evicted)):
            if let evicted { node.handle(.attachment(.evicted(part.content, chunk: evicted))) }
            node.handle(.attachment(.verified(part, verdict)))
        case .failure(let error):
            failure = JournalError(error, needed: arrival.file?.shape.size ?? 0)
            node.handle(.attachment(.verified(part, .notKept)))
            fail(part.content, .system(error), on: node)
        }
    }

    private func finish(_ read: Read, _ bytes: [UInt8]?, on node: isolated Node) {
        node.handle(
            .attachment(.read(read.content, chunk: read.chunk, for: read.peer, bytes: bytes))
        )
        if bytes == nil, read.leaf != nil { fail(read.content, .changedWhileReading, on: node) }
    }
}

/// A content file that is created by the first thread that needs it.
final class LazyContentFile: ChunkStorage {
    let shape: ContentShape
    var isMutable: Bool { false }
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

    func read(chunk: Int) throws(FileError) -> [UInt8]? { try file().read(chunk: chunk) }

    func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int? {
        try file().write(bytes, chunk: chunk)
        return nil
    }

    @concurrent
    func open(as content: ContentID) async throws(JournalError) -> Content {
        do { return Content(content, try file()) } catch { throw JournalError(error, needed: 0) }
    }
}
