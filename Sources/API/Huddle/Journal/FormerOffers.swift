import MeshConsensus
import MeshSession
import MeshStore
import MeshWire

/// The files that a node had on offer when it stopped.
///
/// A session ends with its last participant, so the restart of the last running member would lose them.
/// Resuming the room removes them from its stored state, so they wait in a file until they are restored.
///
/// The file has the room's ID, a count, and for each offer the start of its session and its journal record.
package struct FormerOffers: Sendable {
    /// The start tells an offer's session from a later one of the same name.
    private typealias Item = (sessionStart: Position, record: JournalRecord)

    private static let fileName: String = "offers"

    private var file: StateFile
    private var items: [Item]

    /// Returns `nil` if there were none; `warn` gets a message if their file cannot be read or written.
    init?(
        of node: NodeID,
        in state: RecoveredState?,
        room: RoomID,
        folder: String,
        warn: (String) -> Void
    ) {
        file = StateFile("\(folder)/\(Self.fileName)")
        items = Self.stored(of: node, in: state)
        var earlier: [Item]? = []
        file.load {
            earlier = try? Self.decode($0, room: room)
            return earlier != nil
        }
        if let damage = file.setAside() { warn(damage) }
        let known: Set<AttachmentID> = Set(items.map(\.record.entry.id))
        items += (earlier ?? []).filter { !known.contains($0.record.entry.id) }
        if items.isEmpty { return nil }
        do {
            let bytes: [UInt8] = encoded(room: room)
            try file.replace { _ in
                try PrivateFile.replace(Self.fileName, in: folder, with: bytes)
            }
        } catch {
            warn("the list of offers to restore cannot be saved: \(error)")
        }
    }

    /// Returns those whose session was replaced by this one.
    func lost(by session: RoomSession) -> [JournalRecord] {
        let listed: Set<AttachmentID> = Set(session.journal.map(\.entry.id))
        return items.filter {
            $0.sessionStart != session.startedAt && !listed.contains($0.record.entry.id)
        }
        .map(\.record)
    }

    /// Deletes the file, once the room's state has the offers again.
    consuming func discard() { try? file.replace { $0.remove() } }

    private static func stored(of node: NodeID, in state: RecoveredState?) -> [Item] {
        func session(committedOnly: Bool) -> RoomSession? {
            let room: RoomState? = state?.machine(committedOnly: committedOnly) as? RoomState
            return room?.session(SessionID(standing: FileSharing.sessionName))
        }
        // The stored commit index can lag behind an acknowledged offer. The entries after it can also end the session.
        guard let session = session(committedOnly: false) ?? session(committedOnly: true) else {
            return []
        }
        return session.journal.filter { $0.node == node }.map { (session.startedAt, $0) }
    }

    private static func decode(_ bytes: [UInt8], room: RoomID) throws(WireError) -> [Item] {
        var reader: ByteReader = ByteReader(bytes.raw)
        let owner: RoomID = try reader.read()
        var items: [Item] = []
        for _ in 0..<(try reader.read(UInt32.self)) {
            items.append((try reader.readPosition(), try reader.readJournalRecord()))
        }
        return owner == room ? items : []
    }

    private func encoded(room: RoomID) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.write(room)
        writer.write(UInt32(items.count))
        for item in items {
            writer.write(item.sessionStart)
            writer.write(item.record)
        }
        return writer.bytes
    }
}
