import MeshEngine
import MeshWire

/// A session's attachments: bytes that all participants share, also those who come later.
///
/// The room's log says what there is; the bytes go from node to node behind all other traffic, and are
/// verified chunk by chunk. A node that has read a session's journal, added to it or loaded from it, or was
/// told to ``keep()`` it, keeps what stands in it, up to the session's ``Session/Options/attachmentLimit`` each
/// and 1 GB in all, so that whoever added something may leave. What is kept goes with the session.
public struct Journal: Sendable {
    let session: SessionHandle

    /// Metadata of at most this many bytes stand in the log; it is there with the entry.
    public static let shortMetadataBytes = 1024
    /// The most metadata that an attachment has, 256 KiB.
    public static let metadataBytes = 256 << 10

    /// From now on this node keeps what stands in the journal, for others and for later.
    public func keep() async {
        await session.read { $0.journal.keep() }
    }

    /// All attachments, at once and at each change, in the order of the room's log.
    ///
    /// Also the changes of this node itself. Ends with this node's part in the session. A reader more than
    /// 64 changes behind loses the oldest.
    public var attachments: MailboxSequence<[JournalAttachment]> {
        get async {
            await keep()
            return await session.read { $0.journal.subscribeToLists() }
        }
    }

    /// What changes from now on; a reader more than 4,096 changes behind loses the oldest.
    public var changes: MailboxSequence<JournalChange> {
        get async {
            await keep()
            return await session.read { $0.journal.subscribeToChanges() }
        }
    }

    /// Adds an attachment: reads and hashes the source, then puts an entry into the room's log.
    ///
    /// A node changes journals 20 times a second, and 100 times at once after a rest; who is faster waits
    /// up to 5 s, and is then refused with `tooFast`.
    ///
    /// The transfer ends when the entry is in the log; the bytes still spread then. Throws `tooLarge` before
    /// anything is read, `quotaExceeded`, `tooFast`, `changedWhileReading`, `unreadable`, `noSpace`,
    /// `sessionInvalidated`, `refused`, `cancelled`. A cancelled upload leaves no trace unless the room has
    /// it already.
    ///
    /// - Parameters:
    ///   - source: The bytes.
    ///   - name: What others see as its name, cut after 200 bytes of UTF-8.
    ///   - type: Its type, at most 128 bytes.
    ///   - metadata: What the application says about it, at most 256 KiB.
    /// - Returns: The transfer, whose value is the attachment.
    public func add(
        _ source: AttachmentSource,
        name: String = "",
        type: String = "",
        metadata: [UInt8] = []
    ) -> Upload {
        Transfer(journal: self, content: { $0.content }) { reporter throws(JournalError) in
            try await session.perform { hub throws(JournalError) in
                try await hub.journal.add(
                    source,
                    name: name,
                    type: type,
                    metadata: metadata,
                    reporter: reporter
                )
            }
        }
    }

    /// Gets the bytes of an attachment; free if they are here already.
    ///
    /// Throws `noHolder` after 30 s in which nobody in reach had any of them, `removed`, `badManifest`,
    /// `noSpace`, `unreadable`, `sessionInvalidated`, `cancelled`.
    public func load(_ attachment: JournalAttachment) -> Download {
        Transfer(journal: self, content: { $0.id }) { reporter throws(JournalError) in
            try await session.perform { hub throws(JournalError) in
                try await hub.journal.load(attachment.content, of: attachment, reporter: reporter)
            }
        }
    }

    /// Gets what the application said about an attachment; at once if that is at most 1 KiB.
    ///
    /// Throws as ``load(_:)`` does.
    public func metadata(of attachment: JournalAttachment) async throws(JournalError) -> [UInt8] {
        guard attachment.metadataContent != .zero else { return attachment.metadata }
        let content = try await session.perform { hub throws(JournalError) in
            try await hub.journal.load(attachment.metadataContent, of: attachment, reporter: nil)
        }
        return try content.read(Int(content.size))
    }

    /// Removes an attachment for all; harmless if it is removed already.
    ///
    /// Throws `sessionInvalidated`, `tooFast`, `cancelled`, and `refused` unless ``Session/Options/mayRemove``
    /// lets this node.
    public func remove(_ attachment: JournalAttachment) async throws(JournalError) {
        try await session.perform { hub throws(JournalError) in
            try await hub.journal.remove(attachment.id)
        }
    }
}

extension Session {
    /// The session's attachments.
    public var journal: Journal { Journal(session: handle) }
}
