import MeshContent
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshSession
import MeshStore
import MeshWire

/// Adds, loads and removes one session's attachments, and tells readers of its journal.
final class JournalService {
    private let contents: ContentStore
    private let session: SessionContext
    private let port: any EnginePort
    private var attachments: [JournalAttachment] = []
    private var lists: Broadcast<[JournalAttachment]> = Broadcast(capacity: 64)
    private var changes: Broadcast<JournalChange> = Broadcast(capacity: 4096)
    /// Set while ``attachments`` has changes that are not published: whether those are additions.
    private var unpublishedAreAdditions: Bool?

    init(_ session: SessionContext, contents: ContentStore) {
        self.session = session
        self.contents = contents
        port = session.port
    }

    // MARK: Readers

    func subscribeToLists() -> MailboxSequence<[JournalAttachment]> {
        lists.subscribe(startingWith: session.isOver ? [] : [attachments])
    }

    func subscribeToChanges() -> MailboxSequence<JournalChange> { changes.subscribe() }

    /// Makes this node fetch and keep the journal's contents from now on.
    func keep() { if !session.room.isOver { port.handle(.attachment(.keep(session.id))) } }

    // MARK: Operations

    func add(
        _ source: AttachmentSource,
        name: String,
        type: String,
        metadata: [UInt8],
        reporter: TransferReporter
    ) async throws(JournalError) -> JournalAttachment {
        try requireParticipant()
        let metadataLimit: UInt64 = UInt64(Journal.metadataBytes)
        guard metadata.count <= metadataLimit else {
            throw .tooLarge(size: UInt64(metadata.count), limit: metadataLimit)
        }
        keep()
        let limit: UInt64 = session.state?.options.attachmentLimit ?? 0
        var pieces: [StoredContent] = [
            try await source.store(limit: limit, in: contents.folder, reporter: reporter)
        ]
        let isLong: Bool = metadata.count > Journal.shortMetadataBytes
        if isLong {
            let long: AttachmentSource = .bytes(metadata)
            pieces.append(try await long.store(limit: metadataLimit, in: contents.folder))
        }
        try requireParticipant()
        guard !Task.isCancelled else { throw .cancelled }
        for piece in pieces { contents.pin(piece) }
        defer { for piece in pieces { contents.unpin(piece.id) } }

        var name: String = name
        while name.utf8.count > SessionLimits.attachmentNameBytes { name.removeLast() }
        let isFile: Bool = if case .file = source { true } else { false }
        let entry: JournalEntry = JournalEntry(
            id: port.newIdentifier(),
            kind: isFile ? .file : .data,
            size: pieces[0].tree.shape.size,
            root: pieces[0].id,
            name: name,
            type: type,
            files: isFile ? 1 : 0,
            metadata: isLong ? [] : metadata,
            metadataRoot: isLong ? pieces[1].id : .zero
        )
        reporter.report(
            TransferProgress(
                phase: .announcing,
                bytesDone: entry.size,
                bytesTotal: entry.size,
                holders: 0
            )
        )
        return try await submit([entry])[0]
    }

    /// Adds entries whose contents stay in the application's own storage, all or none.
    func offer(
        _ drafts: [(entry: JournalEntry, tree: ContentTree, source: FileSource)]
    ) async throws(JournalError) -> [JournalAttachment] {
        var entries: [JournalEntry] = []
        for (var entry, tree, source) in drafts {
            entry.id = port.newIdentifier()
            entries.append(entry)
            contents.pin(entry.root, tree, servingFrom: source)
        }
        defer { for entry in entries { contents.unpin(entry.root) } }
        return try await submit(entries)
    }

    /// Adds up to `SessionLimits.journalBatch` entries with one command.
    func submit(_ entries: [JournalEntry]) async throws(JournalError) -> [JournalAttachment] {
        try await waitForRateLimit()
        do {
            try await session.submit(
                entries.count == 1 ? .addAttachment(entries[0]) : .addAttachments(entries),
                cancellation: .ignored
            )
        } catch {
            throw JournalError(error, size: entries.map(\.size).max() ?? 0)
        }
        let author: ParticipantID = try requireParticipant()
        return entries.map {
            let record = JournalRecord(entry: $0, author: author, node: port.process.nodeID)
            return JournalAttachment(record, of: session.id)
        }
    }

    func remove(_ id: AttachmentID) async throws(JournalError) {
        try await waitForRateLimit()
        try await submitRemoval(of: [id])
    }

    func submitRemoval(of ids: [AttachmentID]) async throws(JournalError) {
        do {
            try await session.submit(
                ids.count == 1 ? .removeAttachment(ids[0]) : .removeAttachments(ids),
                cancellation: .ignored
            )
        } catch {
            if error.refusal != .noSuchAttachment { throw JournalError(error) }
        }
    }

    /// Loads an attachment's content or its long metadata.
    func load(
        _ content: ContentID,
        of attachment: JournalAttachment,
        reporter: TransferReporter?
    ) async throws(JournalError) -> Content {
        try requireParticipant()
        guard session.state?.attachment(attachment.id) != nil else { throw .removed }
        keep()
        try await wait(reporter: reporter) { .load($0, content) }
        guard let loaded = try await contents.files[content]?.open(as: content) else {
            throw .removed
        }
        guard content != attachment.content || loaded.size == attachment.size else {
            throw .badManifest
        }
        return loaded
    }

    /// Waits until the engine has finished a command about a content.
    func wait(
        reporter: TransferReporter? = nil,
        for command: (RequestID) -> AttachmentCommand
    ) async throws(JournalError) {
        guard !Task.isCancelled else { throw .cancelled }
        if session.room.isOver { try requireParticipant() }
        let outcome: Result<Void, JournalError> = await contents.wait(
            reporter: reporter,
            for: command
        )
        if case .failure = outcome { try requireParticipant() }
        try outcome.get()
    }

    // MARK: Events

    func didAdd(_ record: JournalRecord) {
        let attachment: JournalAttachment = JournalAttachment(record, of: session.id)
        willChange(byAdding: true)
        attachments.append(attachment)
        changes.send(.added(attachment))
    }

    func didRemove(_ id: AttachmentID) {
        willChange(byAdding: false)
        attachments.removeAll { $0.id == id }
        changes.send(.removed(id))
    }

    func updateHolders(of content: ContentID, count: Int) {
        for attachment in attachments where attachment.content == content {
            changes.send(.stateChanged(attachment, holders: count))
        }
    }

    /// Publishes one list for a run of additions or removals, because each list is a copy.
    func publish() { if unpublishedAreAdditions.take() != nil { lists.send(attachments) } }

    func endParticipation() {
        session.renew(&lists)
        session.renew(&changes)
        if session.isOver { attachments = [] }
    }

    private func willChange(byAdding isAdding: Bool) {
        if unpublishedAreAdditions != isAdding { publish() }
        unpublishedAreAdditions = isAdding
    }

    private func waitForRateLimit() async throws(JournalError) {
        let now: Instant = port.now
        let delay: Duration = session.room.journalLimiter.delay(now: now)
        guard delay <= .seconds(5) else {
            throw .tooFast(perSecond: CommandType.journalPace.perSecond)
        }
        session.room.journalLimiter.charge(now: now)
        if delay > .zero { await port.sleep(for: delay) }
        guard !Task.isCancelled else { throw .cancelled }
    }

    @discardableResult
    private func requireParticipant() throws(JournalError) -> ParticipantID {
        guard !port.isStopping, let local = session.local else {
            throw .sessionInvalidated(session.invalidation ?? (port.isStopping ? .roomLeft : .left))
        }
        return local.participantID
    }
}

extension AttachmentSource {
    /// Copies and hashes the source, away from the node's thread.
    @concurrent
    fileprivate func store(
        limit: UInt64,
        in folder: String,
        reporter: TransferReporter? = nil
    ) async throws(JournalError) -> StoredContent {
        var size: UInt64 = 0
        do throws(ContentSourceError) {
            switch self {
            case .file(let path): return try StoredContent(path: path, limit: limit, in: folder)
            case .bytes(let bytes):
                size = UInt64(bytes.count)
                return try StoredContent(size: size, limit: limit, in: folder) {
                    Array(bytes[Int($0)..<Int($0) + $1])
                }
            case .reader(let length, let read):
                size = length
                return try StoredContent(size: size, limit: limit, in: folder) { offset, count in
                    reporter?.report(
                        TransferProgress(
                            phase: .reading,
                            bytesDone: offset,
                            bytesTotal: length,
                            holders: 0
                        )
                    )
                    return read(offset, count)
                }
            }
        } catch {
            throw JournalError(error, needed: size)
        }
    }
}
