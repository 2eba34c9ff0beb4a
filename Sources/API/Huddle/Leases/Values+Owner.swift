import MeshEngine
import MeshSession
import MeshWire
import Synchronization

extension Values {
    /// Owns ephemeral values, which are deleted when it ends or its last reference goes.
    ///
    /// They are also deleted while the node has been out of reach for six seconds, and return with it.
    public final class Owner: Sendable {
        fileprivate let node: Node
        fileprivate let number: UInt64
        fileprivate let hasEnded: Atomic<Bool> = Atomic(false)

        /// Creates an owner for values that are written through `node`.
        public init(on node: Node) { (self.node, number) = (node, node.takeRequest()) }

        deinit { end() }

        /// Deletes its values without waiting; it can own no others afterward.
        public func end() {
            if !hasEnded.exchange(true, ordering: .sequentiallyConsistent) {
                node.post(.end(owner: number))
            }
        }
    }

    /// Writes an ephemeral value, which lasts until `owner` ends or another write replaces it.
    ///
    /// Throws ``ValueError/conflict(current:)``, having changed nothing, if the value is not as `expected`.
    /// Any side of a partition takes the write if it has no condition, or is `mergeable`.
    @discardableResult
    public func set(
        _ key: String,
        to value: [UInt8],
        if expected: Expectation = .anything,
        ownedBy owner: Owner,
        mergeable: Bool = false
    ) async throws(ValueError) -> Revision {
        let write: EphemeralWrite = EphemeralWrite(
            owner: owner.number,
            session: session.id,
            key: key,
            value: value,
            expected: expected.inner
        )
        do {
            return Revision(
                try await node.submit(write, of: owner, in: session, mergeable: mergeable).position
            )
        } catch {
            throw ValueError(error)
        }
    }
}

extension Node {
    fileprivate func submit(
        _ write: EphemeralWrite,
        of owner: Values.Owner,
        in session: SessionKey,
        mergeable: Bool
    ) async throws(HuddleError) -> Committed {
        if session.id == .shared { await waitForSharedSession() }
        try require(session.membership)
        guard owner.node === self, !owner.hasEnded.load(ordering: .sequentiallyConsistent) else {
            throw HuddleError(.refused, "the value's owner has ended, or belongs to another node")
        }
        defer { withExtendedLifetime(owner) {} }
        let terms: WriteTerms = try terms(isFinal: mergeable ? false : nil)
        return try await committed(within: .seconds(20)) { .lease(.write($0, write, terms: terms)) }
    }
}
