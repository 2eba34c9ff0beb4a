import MeshContent
import MeshEngine
import MeshMessaging
import MeshStore
import MeshWire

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

    /// Where copies and caches are.
    let folder: String
    private(set) var files: [ContentID: LazyContentFile] = [:]
    /// The external content whose storage failed, and why.
    private(set) var errors: [ContentID: ContentSourceError] = [:]

    private let port: any EnginePort
    private var reporters: [RequestID: TransferReporter] = [:]
    /// The most recent failure to store a chunk.
    private var failure: JournalError?
    /// Content in the application's own storage, which takes the place of ``files``.
    private var external: [ContentID: any ChunkStorage] = [:]
    /// The number of open streams that use each cache in ``external``.
    private var streamCounts: [ContentID: Int] = [:]
    private let arrivals: BatchQueue<Arrival, Receipt>
    private let reads: BatchQueue<Read, [UInt8]?>

    init(port: any EnginePort, folder: String) {
        self.port = port
        self.folder = folder
        arrivals = BatchQueue(port: port) { ContentStore.verify($0.part, into: $0.file) }
        reads = BatchQueue(port: port) { $0.perform() }
    }

    private func storage(of content: ContentID) -> (any ChunkStorage)? {
        external[content] ?? files[content]
    }

    // MARK: Serving

    /// Serves a copy until ``unpin(_:)``, and afterward for as long as a journal lists it.
    func pin(_ stored: StoredContent) {
        if port.holding(stored.id) != .all {
            files[stored.id] = LazyContentFile(stored.file, in: folder)
        }
        port.handle(.attachment(.pin(stored.id, stored.tree)))
    }

    /// The same for a source that stays where it is.
    func pin(_ content: ContentID, _ tree: ContentTree, servingFrom source: FileSource) {
        external[content] = source
        errors[content] = nil
        port.handle(.attachment(.pin(content, tree)))
    }

    func unpin(_ content: ContentID) { port.handle(.attachment(.unpin(content))) }

    /// Returns whether this node serves a content from a file that it has verified.
    func isServing(_ content: ContentID) -> Bool {
        port.holding(content) == .all && external[content] is FileSource
    }

    /// Serves a finished download from its final place, unless something else has replaced it.
    func serve(_ content: ContentID, from source: FileSource, insteadOf file: PartialFile) {
        if external[content] as? PartialFile === file { external[content] = source }
    }

    /// Stops fetching and serving a content.
    func release(_ content: ContentID) { port.handle(.attachment(.storageFailed(content))) }

    // MARK: Fetching

    func fetch(_ content: ContentID, into storage: any ChunkStorage, _ mode: FetchMode) {
        // Whatever is held already is in other storage.
        release(content)
        port.handle(.attachment(.fetch(content, mode)))
        external[content] = storage
        errors[content] = nil
    }

    /// Returns whether a file has every chunk of a content.
    func isIntact(_ file: PartialFile, as content: ContentID) async -> Bool {
        guard let tree = port.tree(of: content) else { return false }
        return await file.verifiedChunks(of: tree).count == tree.shape.chunks
    }

    /// Waits until the engine has finished a command about a content.
    func wait(
        reporter: TransferReporter?,
        for command: (RequestID) -> AttachmentCommand
    ) async -> Result<Void, JournalError> {
        let request: RequestID = port.takeRequest()
        reporters[request] = reporter
        let event: Event? = await port.perform(as: request) { .attachment(command($0)) }
        reporters[request] = nil
        if case .attachment(.finished(_, nil))? = event { return .success(()) }
        port.handle(.attachment(.cancel(request)))
        guard case .attachment(.finished(_, let cause?))? = event else {
            return .failure(.cancelled)
        }
        return switch cause {
        case .removed: .failure(.removed)
        case .badManifest: .failure(.badManifest)
        case .storage: .failure(failure ?? .removed)
        case .noHolder(let missing): .failure(.noHolder(missing: missing))
        }
    }

    // MARK: Streams

    /// Returns the storage from which a stream reads: the local source, an earlier stream's cache, or `cache`.
    func openStream(of content: ContentID, cache: StreamCache, readAhead: Int) -> any ChunkStorage {
        if let source = external[content] as? FileSource { return source }
        if let shared = external[content] as? StreamCache {
            streamCounts[content, default: 0] += 1
            return shared
        }
        fetch(content, into: cache, .streaming(0..<readAhead, reader: port.process.nodeID))
        streamCounts[content] = 1
        return cache
    }

    /// Fetches these chunks next, if `storage` is still the content's cache.
    func advanceStream(of content: ContentID, in storage: any ChunkStorage, to chunks: Range<Int>) {
        guard isCache(storage, of: content) else { return }
        port.handle(.attachment(.fetch(content, .streaming(chunks, reader: port.process.nodeID))))
    }

    /// The last stream of a cache stops the fetch and frees it.
    func closeStream(of content: ContentID, in storage: any ChunkStorage) {
        guard isCache(storage, of: content) else { return }
        streamCounts[content]? -= 1
        guard streamCounts[content] == 0 else { return }
        external[content] = nil
        streamCounts[content] = nil
        release(content)
    }

    private func isCache(_ storage: any ChunkStorage, of content: ContentID) -> Bool {
        storage is StreamCache && external[content] as? StreamCache === storage as? StreamCache
    }

    // MARK: Events

    func removeAll() { (files, external, errors, streamCounts) = ([:], [:], [:], [:]) }

    func handle(_ event: AttachmentEvent) {
        switch event {
        case .allocate(let content, _) where external[content] != nil:
            guard let file = external[content] as? PartialFile,
                let tree = port.tree(of: content)
            else { return }
            port.spawn { port in
                let chunks: [Int] = await file.verifiedChunks(of: tree)
                guard self.external[content] as? PartialFile === file else { return }
                port.handle(.attachment(.resume(content, chunks: chunks)))
            }
        case .allocate(let content, let size):
            // An upload may have supplied the content since the engine emitted the event.
            guard files[content] == nil || port.holding(content) != .all
            else {
                return
            }
            files[content] = ContentShape(size: size).map {
                LazyContentFile(in: folder, shape: $0)
            }
        case .discard(let content):
            guard !port.knownContents.contains(content) else { return }
            (files[content], external[content], streamCounts[content]) = (nil, nil, nil)
        case .verify(let part): arrivals.add((part, storage(of: part.content)), finish: finish)
        case .read(let content, let chunk, let peer):
            let file: (any ChunkStorage)? = storage(of: content)
            let leaf: Digest? =
                file?.isMutable == true
                ? port.tree(of: content)?.leaf(chunk) : nil
            let read: Read = Read(
                content: content,
                chunk: chunk,
                peer: peer,
                file: file,
                leaf: leaf
            )
            reads.add(read, finish: finish)
        // The journals report this one.
        case .holdersChanged: break
        case .progress(let request, let done, let total, let holders, let isBlocked):
            reporters[request]?.report(
                TransferProgress(
                    phase: isBlocked ? .blocked : .fetching,
                    bytesDone: done,
                    bytesTotal: total,
                    holders: holders
                )
            )
        case .finished(let request, _): port.answer(request, with: .attachment(event))
        }
    }

    private func fail(_ content: ContentID, _ error: ContentSourceError) {
        if external[content] != nil { errors[content] = error }
        port.handle(.attachment(.storageFailed(content)))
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

    private func finish(_ arrival: Arrival, _ receipt: Receipt) {
        let part: ContentExchange.Verification = arrival.part
        switch receipt {
        case .success(let (verdict, evicted)):
            if let evicted { port.handle(.attachment(.evicted(part.content, chunk: evicted))) }
            port.handle(.attachment(.verified(part, verdict)))
        case .failure(let error):
            failure = JournalError(error, needed: arrival.file?.shape.size ?? 0)
            port.handle(.attachment(.verified(part, .notKept)))
            fail(part.content, .system(error))
        }
    }

    private func finish(_ read: Read, _ bytes: [UInt8]?) {
        port.handle(
            .attachment(.read(read.content, chunk: read.chunk, for: read.peer, bytes: bytes))
        )
        if bytes == nil, read.leaf != nil { fail(read.content, .changedWhileReading) }
    }
}
