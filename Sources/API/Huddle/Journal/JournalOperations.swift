import MeshContent
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshSession
import MeshStore
import MeshWire

/// The steps of uploads, loads and removals, which run on the node's thread.
struct JournalOperations: Sendable {
    let session: SessionKey

    func add(
        _ source: AttachmentSource,
        name: String,
        type: String,
        metadata: [UInt8],
        reporter: TransferReporter,
        on node: isolated Node
    ) async throws(JournalError) -> Attachment {
        try requireParticipant(on: node)
        let metadataLimit = UInt64(Journal.metadataBytes)
        guard metadata.count <= metadataLimit else {
            throw .tooLarge(size: UInt64(metadata.count), limit: metadataLimit)
        }
        node.handle(.attachment(.keep(session.id)))
        let folder: String = node.configuration.places.contents
        let limit: UInt64 = node.state(of: session)?.options.attachmentLimit ?? 0
        var pieces: [StoredContent] = [
            try await Self.store(source, limit: limit, in: folder, reporter)
        ]
        let isLong: Bool = metadata.count > Journal.shortMetadataBytes
        if isLong {
            pieces.append(
                try await Self.store(.bytes(metadata), limit: metadataLimit, in: folder, nil)
            )
        }
        try requireParticipant(on: node)
        guard !Task.isCancelled else { throw .cancelled }
        for piece in pieces { node.contents.pin(piece, on: node) }
        defer { for piece in pieces { node.handle(.attachment(.unpin(piece.id))) } }

        var name: String = name
        while name.utf8.count > SessionLimits.attachmentNameBytes { name.removeLast() }
        let isFile: Bool = if case .file = source { true } else { false }
        let entry = JournalEntry(
            id: node.driver.newIdentifier(),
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
        return try await submit(entry, on: node)
    }

    func submit(
        _ entry: JournalEntry,
        on node: isolated Node
    ) async throws(JournalError) -> Attachment {
        try await submit([entry], on: node)[0]
    }

    /// Adds up to `SessionLimits.journalBatch` entries with one command.
    func submit(
        _ entries: [JournalEntry],
        on node: isolated Node
    ) async throws(JournalError) -> [Attachment] {
        try await awaitRateLimit(on: node)
        do {
            _ = try await node.submit(
                entries.count == 1 ? .addAttachment(entries[0]) : .addAttachments(entries),
                session: session,
                cancellation: .ignored
            )
        } catch {
            throw JournalError(error, size: entries.map(\.size).max() ?? 0)
        }
        let author: ParticipantID = try requireParticipant(on: node)
        return entries.map {
            Attachment(JournalRecord(entry: $0, author: author, node: node.id), of: session.id)
        }
    }

    func remove(_ attachment: AttachmentID, on node: isolated Node) async throws(JournalError) {
        try await awaitRateLimit(on: node)
        try await submitRemoval(of: [attachment], on: node)
    }

    func submitRemoval(of ids: [AttachmentID], on node: isolated Node) async throws(JournalError) {
        do {
            _ = try await node.submit(
                ids.count == 1 ? .removeAttachment(ids[0]) : .removeAttachments(ids),
                session: session,
                cancellation: .ignored
            )
        } catch {
            if error.refusal != .noSuchAttachment { throw JournalError(error) }
        }
    }

    /// Loads an attachment's content or its long metadata.
    func load(
        _ content: ContentID,
        of attachment: Attachment,
        reporter: TransferReporter?,
        on node: isolated Node
    ) async throws(JournalError) -> Content {
        try requireParticipant(on: node)
        guard node.state(of: session)?.attachment(attachment.id) != nil else { throw .removed }
        node.handle(.attachment(.keep(session.id)))
        try await wait(reporter: reporter, on: node) { .load($0, content) }
        guard let loaded = try await node.contents.files[content]?.open(as: content) else {
            throw .removed
        }
        guard content != attachment.content || loaded.size == attachment.size else {
            throw .badManifest
        }
        return loaded
    }

    func wait(
        reporter: TransferReporter? = nil,
        on node: isolated Node,
        for command: @Sendable (RequestID) -> AttachmentCommand
    ) async throws(JournalError) {
        guard !Task.isCancelled else { throw .cancelled }
        if !node.isCurrent(session.membership) { try requireParticipant(on: node) }
        let request: RequestID = node.takeRequest()
        node.contents.reporters[request] = reporter
        let event: Event? = await node.perform(as: request) { .attachment(command($0)) }
        node.contents.reporters[request] = nil
        if case .attachment(.finished(_, nil)) = event { return }
        node.handle(.attachment(.cancel(request)))
        try requireParticipant(on: node)
        guard case .attachment(.finished(_, let failure?)) = event else { throw .cancelled }
        switch failure {
        case .removed: throw .removed
        case .badManifest: throw .badManifest
        case .storage: throw node.contents.failure ?? .removed
        case .noHolder(let missing): throw .noHolder(missing: missing)
        }
    }

    private func awaitRateLimit(on node: isolated Node) async throws(JournalError) {
        let now: Instant = node.instant
        let wait: Duration = node.stay.journalLimiter.delay(now: now)
        guard wait <= .seconds(5) else {
            throw .tooFast(perSecond: CommandType.journalPace.perSecond)
        }
        node.stay.journalLimiter.charge(now: now)
        if wait > .zero { await node.sleep(for: wait) }
        guard !Task.isCancelled else { throw .cancelled }
    }

    @discardableResult
    private func requireParticipant(on node: isolated Node) throws(JournalError) -> ParticipantID {
        let hub: SessionHub = node.registry[session]
        guard !node.isStopped, let local = hub.participation.local else {
            throw .sessionInvalidated(hub.invalidation ?? (node.isStopped ? .roomLeft : .left))
        }
        return local.participantID
    }

    /// Copies and hashes a source.
    @concurrent
    private static func store(
        _ source: AttachmentSource,
        limit: UInt64,
        in folder: String,
        _ reporter: TransferReporter?
    ) async throws(JournalError) -> StoredContent {
        var size: UInt64 = 0
        do throws(ContentSourceError) {
            switch source {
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
