import MessageCoding
import Synchronization

/// A value that the session's host changes and all participants see, such as a game's world; see <doc:RealTime>.
///
/// When the host changes, the new one continues from the newest value that any participant in reach has.
/// After a partition, the value that was played for longer remains. It is not stored. Neither reading nor updating suspends.
public final class HostedState<Value: Codable & Sendable>: Sendable {
    private let copy: HostedCopy
    /// Keeps the node running.
    private let session: SessionHandle
    /// The last value that could be decoded, and the revision of the copy that was tried last.
    private let decoded: Mutex<(value: Value, revision: UInt64?)>
    private let updating: Mutex<Void> = Mutex(())

    fileprivate init(_ initial: Value, copy: HostedCopy, session: SessionHandle) {
        self.copy = copy
        self.session = session
        decoded = Mutex((initial, nil))
    }

    /// The newest value that has reached this participant; one that cannot be decoded is skipped.
    public var value: Value { decode(copy.contents) }

    /// Whether ``update(_:)`` takes effect: this participant is the host, and has taken the value over.
    public var isHost: Bool { copy.contents.isWritable }

    /// Changes the value and sends it to the others if this participant is the host; otherwise it does nothing.
    ///
    /// The others may skip values, but they get the last one despite loss. Do not call it from inside `change`.
    ///
    /// - Parameter change: Runs at most once, on the caller's thread.
    /// - Returns: Whether the value has changed.
    /// - Throws: `tooLarge` if the encoded value has more than 8,000 bytes, or `encoding`; the value then stays.
    @discardableResult
    public func update(_ change: (inout Value) -> Void) throws(MessengerError) -> Bool {
        try updating.withLock { _ throws(MessengerError) in
            let contents: HostedCopy.Contents = copy.contents
            guard contents.isWritable else { return false }
            var next: Value = decode(contents)
            change(&next)
            return copy.write(
                try Self.encode(next),
                after: contents.revision,
                now: session.node.instant
            )
        }
    }

    private func decode(_ contents: HostedCopy.Contents) -> Value {
        decoded.withLock { decoded in
            if decoded.revision.map({ $0 < contents.revision }) != false {
                let value: Value? = try? MessageDecoder().decoded(from: contents.version.payload)
                decoded = (value ?? decoded.value, contents.revision)
            }
            return decoded.value
        }
    }

    fileprivate static func encode(_ value: Value) throws(MessengerError) -> [UInt8] {
        let bytes: [UInt8]
        do { bytes = try MessageEncoder().encoded(value) } catch {
            throw .encoding(error.reason, path: error.path)
        }
        guard bytes.count <= HostedVersion.payloadLimit else {
            throw .tooLarge(size: bytes.count, limit: HostedVersion.payloadLimit)
        }
        return bytes
    }
}

extension Session {
    /// Returns the hosted state `name`, 1 to 63 bytes of UTF-8, which is `initial` until a host has another value.
    ///
    /// Every participant that can become the host must open it. It counts as one of the 256 names of ``Latest``.
    ///
    /// - Throws: `badChannel` for another name, `sessionInvalidated` unless this node is a participant, and
    ///   what ``HostedState/update(_:)`` throws.
    public func hostedState<Value: Codable & Sendable>(
        _ name: String,
        initial: Value
    ) async throws(MessengerError) -> HostedState<Value> {
        let payload: [UInt8] = try HostedState.encode(initial)
        let copy: HostedCopy = try await handle.perform { hub throws(MessengerError) in
            try await hub.hosted.open(name, initial: payload)
        }
        return HostedState(initial, copy: copy, session: handle)
    }
}
