import MeshContent
import MeshCrypto
import MeshEngine
import MeshSession
package import MeshStore
package import MeshWire

/// A session's journal for large files, which stay in the application's own storage.
///
/// Unlike ``Journal``, it copies no source and fetches nothing unasked.
package struct FileSharing: Sendable {
    /// The standing session of `huddle send`.
    package static let sessionName: String = "files"
    /// The most recipients that one file can name.
    package static let recipientLimit: Int = SessionLimits.attachmentMetadataBytes / 32
    /// The most offers of one node, and of a room.
    package static let offerLimit: (own: Int, all: Int) = (
        SessionLimits.journalEntriesOfNode, SessionLimits.journalEntries
    )
    /// The most bytes of an offer's name.
    package static let nameBytes: Int = SessionLimits.attachmentNameBytes
    private static let fileType: String = "application/x-huddle-file"

    package let session: Session
    private var node: Node { session.node }
    private var operations: JournalOperations { JournalOperations(session: session.key) }

    /// Joins the standing session of this name, and starts it if need be.
    package init(_ name: String, in room: Room) async throws(HuddleError) {
        var options: SessionOptions = SessionOptions(capacity: UInt8(Limits.members))
        options.attachmentLimit = SessionLimits.attachmentBytes
        session = try await room.node.standingSession(name, options: options, in: room.membership)
    }

    /// The attachments that this node may have, now and after each change.
    package func attachments() async -> some AsyncSequence<[Attachment], Never> & Sendable {
        await node.withHub(of: session.key) { hub, _ in
            hub.participation.attachments.subscribe(
                startingWith: hub.end == nil ? [hub.attachments] : []
            )
        }
        .map { [id = node.id] in $0.filter { $0.recipients.isEmpty || $0.recipients.contains(id) } }
    }

    /// Hashes a source and serves it from where it is.
    ///
    /// Without a `type`, the offer carries the source's attributes. One with recipients has no `metadata`.
    package func offer(
        _ source: FileSource,
        name: String,
        type: String? = nil,
        metadata: [UInt8] = [],
        to recipients: [NodeID] = [],
        progress: @Sendable (UInt64) -> Void
    ) async throws -> Attachment {
        let audience: [NodeID] = recipients.isEmpty ? [] : [node.id] + recipients
        let (content, tree) = try await source.hash(audience: audience, progress: progress)
        guard source.isUnchanged else { throw ContentSourceError.changedWhileReading }
        let name: FileName = FileName(FilePath(name), isFolder: source.fileCount != nil)
        let parameters: String = source.attributes?.parameters ?? ""
        let entry: JournalEntry = JournalEntry(
            id: .zero,
            kind: source.fileCount == nil ? .file : .bundle,
            size: source.shape.size,
            root: content,
            name: name.fitted(to: Self.nameBytes).description,
            type: recipients.isEmpty
                ? type ?? Self.fileType + parameters : JournalRecord.addressedType + parameters,
            files: UInt32(source.fileCount ?? 1),
            metadata: recipients.isEmpty ? metadata : recipients.sorted().flatMap(\.bytes)
        )
        return try await publish(entry, source, tree, on: node)
    }

    private func publish(
        _ entry: JournalEntry,
        _ source: FileSource,
        _ tree: ContentTree,
        on node: isolated Node
    ) async throws(JournalError) -> Attachment {
        (node.contents.external[entry.root], node.contents.errors[entry.root]) = (source, nil)
        node.handle(.attachment(.pin(entry.root, tree)))
        defer { node.handle(.attachment(.unpin(entry.root))) }
        var entry: JournalEntry = entry
        entry.id = node.secrets.identifier()
        return try await operations.submit(entry, on: node)
    }

    /// Makes the offers again that ended with their session while this node was stopped.
    ///
    /// After an error, the next call or start continues with the remaining ones.
    package func restoreOffers(where isWanted: (Attachment) -> Bool) async throws(JournalError) {
        let lost: [JournalRecord]? = await node.withHub(of: session.key) { _, node in
            node.state(of: session.key).flatMap {
                node.formerOffers?.lost(by: $0, in: session.key.membership)
            }
        }
        guard let lost else { return }
        for record in lost where isWanted(Attachment(record, of: session.id)) {
            _ = try await operations.submit(record.entry, on: node)
        }
        await node.withHub(of: session.key) { _, node in node.formerOffers.take()?.discard() }
    }

    /// Removes an offer, and waits long enough for the next removal to be within the leader's limit.
    package func withdraw(_ attachment: Attachment) async throws(JournalError) {
        try await operations.submitRemoval(of: attachment.id, on: node)
        await node.sleep(for: .seconds(1) / CommandType.removalPace.perSecond)
    }

    /// Fetches an attachment into a folder, and serves it from there.
    ///
    /// It continues an earlier download, and waits for as long as nobody has the missing chunks.
    package func download(
        _ attachment: Attachment,
        into folder: FilePath,
        mayRetry: Bool = true,
        progress: @escaping @Sendable (TransferProgress) -> Void
    ) async throws -> PartialFile.Delivery {
        let file: PartialFile = try PartialFile(
            at: partPath(of: attachment, in: folder),
            shape: shape(attachment)
        )
        let reporter: TransferReporter = TransferReporter()
        let updates: MailboxSequence<TransferProgress> = reporter.mailbox.makeSequence()
        Task { for await update in updates { progress(update) } }
        defer { reporter.mailbox.finish() }
        await fetch(attachment, into: file, .resuming, on: node)
        while true {
            do throws(JournalError) {
                try await operations.wait(reporter: reporter, on: node) {
                    .load($0, attachment.content)
                }
                break
            } catch .noHolder {
                continue
            } catch {
                let cause: ContentSourceError? = await failure(of: attachment)
                await release(attachment)
                throw cause ?? error
            }
        }
        // Another program may have changed the file, and an offer of the same content ends the fetch early.
        guard await isIntact(file, attachment, on: node) else {
            guard mayRetry else { throw ContentSourceError.changedWhileReading }
            return try await download(attachment, into: folder, mayRetry: false, progress: progress)
        }
        let delivery: PartialFile.Delivery = try await file.deliver(
            as: attachment.name,
            isFolder: attachment.fileCount != nil,
            attributes: FileAttributes(mediaType: attachment.type)
        )
        await node.withHub(of: session.key) { _, node in
            guard node.contents.external[attachment.content] as? PartialFile === file else {
                return
            }
            node.contents.external[attachment.content] = delivery.source
        }
        return delivery
    }

    /// Where a download is until it is complete; nodes that share a folder have different ones.
    package func partPath(of attachment: Attachment, in folder: FilePath) -> FilePath {
        folder
            / FilePath(
                ".huddle-\(String(attachment.content.words.0 ^ node.id.words.0, radix: 16)).part"
            )
    }

    /// Whether this node has all of an attachment, or its sender is present.
    package func isAvailable(_ attachment: Attachment) async -> Bool {
        await node.withHub(of: session.key) { _, node in
            node.engine.attachments.holding(attachment.content) == .all
                || node.participants(of: session.key).contains {
                    $0.node == attachment.sender && $0.isPresent
                }
        }
    }

    /// Serves an attachment again after a restart, if the source still has its content.
    package func serve(
        _ attachment: Attachment,
        from source: FileSource
    ) async throws(ContentSourceError) {
        guard source.shape.size == attachment.size,
            case let (content, tree) = try await source.hash(
                audience: attachment.recipients,
                progress: { _ in }
            ),
            content == attachment.content
        else { throw .changedWhileReading }
        await node.withHub(of: session.key) { _, node in
            node.contents.external[content] = source
            node.handle(.attachment(.pin(content, tree)))
            node.handle(.attachment(.unpin(content)))
        }
    }

    /// Begins to fetch an attachment on demand, into a cache of at most `capacity` bytes.
    package func stream(_ attachment: Attachment, capacity: Int) async throws -> ContentStream {
        let cache: StreamCache = try StreamCache(
            shape: shape(attachment),
            capacity: capacity / ContentLimits.chunkBytes,
            in: node.configuration.places.contents
        )
        await fetch(attachment, into: cache, .streaming(from: 0, reader: node.id), on: node)
        return ContentStream(attachment: attachment, cache: cache, node: node)
    }

    /// Stops fetching and serving an attachment.
    package func release(_ attachment: Attachment) async {
        await node.handle(.attachment(.storageFailed(attachment.content)))
    }

    /// Why this node has stopped fetching or serving an attachment, if its storage failed.
    package func failure(of attachment: Attachment) async -> ContentSourceError? {
        await node.withHub(of: session.key) { _, node in node.contents.errors[attachment.content] }
    }

    /// The same for all contents.
    package var failures: [ContentID: ContentSourceError] {
        get async { await node.withHub(of: session.key) { _, node in node.contents.errors } }
    }

    private func shape(_ attachment: Attachment) throws(JournalError) -> ContentShape {
        guard let shape = ContentShape(size: attachment.size) else { throw .badManifest }
        return shape
    }

    private func fetch(
        _ attachment: Attachment,
        into storage: any ChunkStorage,
        _ mode: FetchMode,
        on node: isolated Node
    ) {
        let content: ContentID = attachment.content
        // Whatever is held already is in other storage.
        node.handle(.attachment(.storageFailed(content)))
        node.handle(.attachment(.fetch(content, mode)))
        (node.contents.external[content], node.contents.errors[content]) = (storage, nil)
    }

    private func isIntact(
        _ file: PartialFile,
        _ attachment: Attachment,
        on node: isolated Node
    ) async -> Bool {
        guard let tree = node.engine.attachments.tree(of: attachment.content) else { return false }
        return await file.verifiedChunks(of: tree).count == tree.shape.chunks
    }
}

/// An attachment that is fetched as it is read.
package struct ContentStream: Sendable {
    package let attachment: Attachment
    let cache: StreamCache
    let node: Node

    /// Returns the bytes from `offset` to the end of their chunk, or `nil` if they have not arrived.
    ///
    /// Either way, the chunks from there on are fetched next.
    package func read(at offset: UInt64) throws(FileError) -> ArraySlice<UInt8>? {
        let (chunk, start) = Int(offset).quotientAndRemainder(dividingBy: ContentLimits.chunkBytes)
        let bytes: [UInt8]? = try cache.read(chunk: chunk)
        if bytes == nil || chunk % 8 == 0 {
            Task(executorPreference: node.loop) { await fetch(from: chunk, on: node) }
        }
        return bytes?[start...]
    }

    private func fetch(from chunk: Int, on node: isolated Node) {
        guard node.contents.external[attachment.content] as? StreamCache === cache else { return }
        node.handle(
            .attachment(.fetch(attachment.content, .streaming(from: chunk, reader: node.id)))
        )
    }
}

extension ContentSourceError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .tooLarge(let size, let limit): "it has \(size) bytes; the limit is \(limit)"
        case .tooManyFiles(let limit): "it has too many files; the limit is \(limit)"
        case .badManifest: "its list of files is invalid or leads out of the folder"
        case .changedWhileReading: "it has changed or gone since it was read"
        case .cancelled: "it was cancelled"
        case .system(let error): error.description
        }
    }
}
