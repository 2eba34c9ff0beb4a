import MeshEngine
import MeshSession
import MeshWire
import Synchronization

extension Values {
    /// Owns ephemeral values, which are deleted when it ends or its last reference goes.
    ///
    /// They are also deleted while the node has been out of reach for six seconds, and return with it.
    public final class Owner: Sendable {
        private let node: Node
        fileprivate let number: UInt64
        private let hasEnded: Atomic<Bool> = Atomic(false)

        /// Creates an owner for values that are written through `node`.
        public init(on node: Node) {
            self.node = node
            number = node.sends.takeRequest()
        }

        deinit { end() }

        /// Returns whether it may own further values of the node that has this queue.
        func isActive(with sends: SendQueue) -> Bool {
            node.sends === sends && !hasEnded.load(ordering: .sequentiallyConsistent)
        }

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
            return try await session.perform { hub throws(HuddleError) in
                try await hub.values.write(write, of: owner, isFinal: mergeable ? false : nil)
            }
        } catch {
            throw ValueError(error)
        }
    }
}
