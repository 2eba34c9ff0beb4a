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
    /// A source that has been hashed, but is not on offer yet.
    package struct Draft: Sendable {
        fileprivate let entry: JournalEntry
        fileprivate let tree: ContentTree
        package let source: FileSource
    }

    /// The most offers that can be made or withdrawn at once.
    package static let batchLimit: Int = SessionLimits.journalBatch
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
    private var handle: SessionHandle { session.handle }

    /// Joins the standing session of this name, and starts it if need be.
    package init(_ name: String, in room: Room) async throws(HuddleError) {
        session = room.session(
            try await room.stay.run { stay throws(HuddleError) in
                var options: SessionOptions = SessionOptions(capacity: UInt8(Limits.members))
                options.attachmentLimit = SessionLimits.attachmentBytes
                return try await stay.sessions.joinStanding(name, options: options)
            }
        )
    }

    /// The attachments that this node may have, now and after each change.
    package func attachments() async -> some AsyncSequence<[JournalAttachment], Never> & Sendable {
        await handle.read { $0.journal.subscribeToLists() }
            .map { [id = node.id] in
                $0.filter { $0.recipients.isEmpty || $0.recipients.contains(id) }
            }
    }

    /// Hashes a source for ``offer(_:)``.
    ///
    /// Without a `type`, the offer carries the source's attributes. One with recipients has no `metadata`.
    package func prepare(
        _ source: FileSource,
        name: String,
        type: String? = nil,
        metadata: [UInt8] = [],
        to recipients: [NodeID] = [],
        progress: @Sendable (UInt64) -> Void
    ) async throws -> Draft {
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
        return Draft(entry: entry, tree: tree, source: source)
    }

    /// Offers all drafts or none, and serves their sources from where they are.
    package func offer(_ drafts: [Draft]) async throws(JournalError) -> [JournalAttachment] {
        try await handle.perform { hub throws(JournalError) in
            try await hub.journal.offer(drafts.map { ($0.entry, $0.tree, $0.source) })
        }
    }

    /// Makes the offers again that ended with their session while this node was stopped.
    ///
    /// After an error, the next call or start continues with the remaining ones.
    package func restoreOffers(
        where isWanted: (JournalAttachment) -> Bool
    ) async throws(JournalError) {
        let lost: [JournalRecord]? = await handle.stay.read { stay in
            stay.hubs[session.id].context.state.flatMap { stay.formerOffers?.lost(by: $0) }
        }
        guard let lost else { return }
        for record in lost where isWanted(JournalAttachment(record, of: session.id)) {
            _ = try await handle.perform { hub throws(JournalError) in
                try await hub.journal.submit([record.entry])
            }
        }
        await handle.stay.read { $0.formerOffers.take()?.discard() }
    }

    /// Removes offers, and waits long enough for the next removal to be within the leader's limit.
    package func withdraw(_ attachments: [JournalAttachment]) async throws(JournalError) {
        try await handle.perform { hub throws(JournalError) in
            try await hub.journal.submitRemoval(of: attachments.map(\.id))
        }
        await node.sleep(for: .seconds(1) / CommandType.removalPace.perSecond)
    }

    /// Fetches an attachment into a folder, and serves it from there.
    ///
    /// It continues an earlier download, and waits for as long as nobody has the missing chunks.
    package func download(
        _ attachment: JournalAttachment,
        into folder: FilePath,
        mayRetry: Bool = true,
        progress: @escaping @Sendable (TransferProgress) -> Void
    ) async throws -> PartialFile.Delivery {
        let file: PartialFile = try PartialFile(
            at: partPath(of: attachment, in: folder),
            shape: shape(attachment)
        )
        let reporter: TransferReporter = TransferReporter(clock: node.loop)
        let updates: MailboxSequence<TransferProgress> = reporter.mailbox.makeSequence()
        Task { for await update in updates { progress(update) } }
        defer { reporter.mailbox.finish() }
        let content: ContentID = attachment.content
        await node.read { $0.contents.fetch(content, into: file, .resuming) }
        while true {
            do throws(JournalError) {
                try await handle.perform { hub throws(JournalError) in
                    try await hub.journal.wait(reporter: reporter) { .load($0, content) }
                }
                break
            } catch .noHolder {
                continue
            } catch {
                let cause: ContentSourceError? = await failure(of: attachment)
                await node.read { $0.contents.release(content) }
                throw cause ?? error
            }
        }
        // Another program may have changed the file, and an offer of the same content ends the fetch early.
        guard await node.perform({ await $0.contents.isIntact(file, as: content) }) else {
            guard mayRetry else { throw ContentSourceError.changedWhileReading }
            return try await download(attachment, into: folder, mayRetry: false, progress: progress)
        }
        let delivery: PartialFile.Delivery = try await file.deliver(
            as: attachment.name,
            isFolder: attachment.fileCount != nil,
            attributes: FileAttributes(mediaType: attachment.type)
        )
        await node.read { $0.contents.serve(content, from: delivery.source, insteadOf: file) }
        return delivery
    }

    /// Where a download is until it is complete; nodes that share a folder have different ones.
    package func partPath(of attachment: JournalAttachment, in folder: FilePath) -> FilePath {
        folder
            / FilePath(
                ".huddle-\(String(attachment.content.words.0 ^ node.id.words.0, radix: 16)).part"
            )
    }

    /// Whether this node or a connected one has all of an attachment, or its sender is present.
    package func isAvailable(_ attachment: JournalAttachment) async -> Bool {
        await handle.read { hub in
            hub.context.port.holding(attachment.content) == .all
                || hub.context.port.holderCount(of: attachment.content) > 0
                || hub.context.participants.contains {
                    $0.node == attachment.sender && $0.isPresent
                }
        }
    }

    /// Whether this node serves an attachment from a file that it has verified.
    package func isServing(_ attachment: JournalAttachment) async -> Bool {
        await node.read { $0.contents.isServing(attachment.content) }
    }

    /// Serves an attachment again after a restart, if the source still has its content.
    package func serve(
        _ attachment: JournalAttachment,
        from source: FileSource
    ) async throws(ContentSourceError) {
        guard source.shape.size == attachment.size,
            case let (content, tree) = try await source.hash(
                audience: attachment.recipients,
                progress: { _ in }
            ),
            content == attachment.content
        else { throw .changedWhileReading }
        await node.read {
            $0.contents.pin(content, tree, servingFrom: source)
            $0.contents.unpin(content)
        }
    }

    /// Begins to fetch an attachment on demand, up to `readAhead` bytes beyond the read position.
    ///
    /// Streams of the same bytes share the cache of the first, which has at most `capacity` bytes.
    package func stream(
        _ attachment: JournalAttachment,
        capacity: Int,
        readAhead: Int,
        isInMemory: Bool = false
    ) async throws -> ContentStream {
        let cache: StreamCache = try StreamCache(
            shape: shape(attachment),
            capacity: capacity / ContentLimits.chunkBytes,
            in: isInMemory ? "" : node.configuration.places.contents
        )
        let chunks: Int = readAhead / ContentLimits.chunkBytes
        let storage: any ChunkStorage = await node.read {
            $0.contents.openStream(of: attachment.content, cache: cache, readAhead: chunks)
        }
        return ContentStream(
            attachment: attachment,
            storage: storage,
            readAhead: chunks,
            node: node
        )
    }

    /// Why this node has stopped fetching or serving an attachment, if its storage failed.
    package func failure(of attachment: JournalAttachment) async -> ContentSourceError? {
        await failures[attachment.content]
    }

    /// The same for all contents.
    package var failures: [ContentID: ContentSourceError] {
        get async { await node.read(\.contents.errors) }
    }

    private func shape(_ attachment: JournalAttachment) throws(JournalError) -> ContentShape {
        guard let shape = ContentShape(size: attachment.size) else { throw .badManifest }
        return shape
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
