package import MeshContent
package import MeshMessaging
package import MeshWire

/// A request about attachment contents, or the completion of disk work.
package enum AttachmentCommand: Sendable {
    /// Fetches and serves a session's attachments from now on.
    case keep(SessionID)
    /// Adds stored content, and retains it until `unpin` even if no journal names it.
    case pin(ContentID, ContentTree)
    case unpin(ContentID)
    /// Waits until the content is stored locally. Answered by `finished`.
    case load(RequestID, ContentID)
    /// Begins a fetch in this mode, or changes the mode of one that is under way.
    case fetch(ContentID, FetchMode)
    /// Answers `allocate` for a fetch in the mode `resuming`.
    case resume(ContentID, chunks: [Int])
    /// A verified chunk is no longer stored.
    case evicted(ContentID, chunk: Int)
    /// Waits until `count` other nodes have the content. Answered by `finished`.
    case awaitHolders(RequestID, ContentID, count: Int)
    case cancel(RequestID)
    case verified(ContentExchange.Verification, ContentExchange.Verdict)
    case read(ContentID, chunk: Int, for: NodeID, bytes: [UInt8]?)
    /// Gives up content that cannot be written.
    case storageFailed(ContentID)
}

/// A result for the application, or disk work for the driver.
package enum AttachmentEvent: Sendable {
    case allocate(ContentID, size: UInt64)
    /// Hash the part, store it if it is a genuine chunk, and answer with `verified`.
    case verify(ContentExchange.Verification)
    /// Answer with `read`.
    case read(ContentID, chunk: Int, for: NodeID)
    case discard(ContentID)
    case holdersChanged(ContentID, count: Int)
    case progress(RequestID, done: UInt64, total: UInt64, holders: Int, isBlocked: Bool)
    case finished(RequestID, AttachmentFailure?)
}

/// Why content is not available.
package enum AttachmentFailure: Hashable, Sendable {
    /// No session that this node takes part in names the content any more.
    case removed
    case badManifest
    case storage
    case noHolder(missing: Int)
}
