import MeshSession
package import MeshWire

/// The open conflicts at one moment; it decodes them on demand, away from the node's thread.
package struct ConflictSnapshot: Sendable {
    private let list: MeshSession.ConflictList

    init(_ list: MeshSession.ConflictList?) { self.list = list ?? MeshSession.ConflictList() }

    package var unlisted: Int { Int(list.unlisted) }
    /// The sessions that have conflicts, whether or not they still run.
    package var sessions: [SessionID] { list.sessions }

    package subscript(id: Conflict.ID) -> Conflict? { list[id.inner].map(Conflict.init) }

    package func count(in session: SessionID? = nil) -> Int {
        session.map(list.count(in:)) ?? list.count
    }

    /// Returns up to `limit` conflicts that follow `cursor`, and stops early once they take `byteLimit`.
    package func page(
        after cursor: Conflict.ID?,
        in session: SessionID? = nil,
        limit: Int,
        byteLimit: Int = .max
    ) -> [Conflict] {
        list.page(after: cursor?.inner, in: session, limit: limit, byteLimit: byteLimit)
            .map(Conflict.init)
    }
}
