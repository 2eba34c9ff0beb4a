import Huddle
import MeshWire

/// Lists and settles what a merge could not join.
struct ConflictService: Sendable {
    let node: Node
    let names: NameService
    let sessions: SessionService

    func list(_ session: String?, _ isLocal: Bool?) async throws -> ConflictList {
        let room = try await node.requireRoom()
        var list: [ConflictInfo] = []
        for conflict in try await conflicts(room, session, isLocal) {
            list.append(await describe(conflict))
        }
        return ConflictList(conflicts: list, unlisted: await room.unlistedConflicts)
    }

    func acknowledge(
        _ key: String,
        about: String,
        _ session: String?,
        _ isLocal: Bool?
    ) async throws -> SettledConflict {
        let room = try await node.requireRoom()
        guard let subject = Conflict.Subject.allCases.first(where: { $0.word == about }) else {
            throw ControlFailure("request", "unknown conflict subject '\(about)'", exit: 2)
        }
        let meant = try await conflicts(room, session, isLocal).filter {
            // Bytes, as the room compares them: equal text may be two keys.
            $0.subject == subject && $0.key.utf8.elementsEqual(key.utf8)
        }
        guard let conflict = meant.first else {
            throw ControlFailure(
                "noConflict",
                subject == .value
                    ? "no unresolved conflict for '\(key)'"
                    : "no unresolved conflict with the subject '\(about)'",
                hint: "run 'huddle values conflicts' to list the conflicts"
            )
        }
        guard meant.count == 1 else {
            throw ControlFailure(
                "ambiguous",
                "\(meant.count) sessions have a matching conflict",
                hint: "select one with --session"
            )
        }
        try await room.acknowledge(conflict)
        return SettledConflict(conflict.session, conflict.subject, key: conflict.key)
    }

    /// The room's conflicts, or those of the session that the request names, which may be gone.
    private func conflicts(
        _ room: Room,
        _ name: String?,
        _ isLocal: Bool?
    ) async throws -> [Conflict] {
        if isLocal != true { try await node.catchUp() }
        let all = await room.conflicts
        guard let name else { return all }
        let named = all.filter { hexadecimal($0.session.bytes) == name }
        guard named.isEmpty else { return named }
        let session = name == "room" ? room.shared : try await sessions.find(name)
        return all.filter { $0.session == session.id }
    }

    // MARK: Words

    func describe(_ conflict: Conflict) async -> ConflictInfo {
        let directory: MemberDirectory = await names.directory()
        var authors: [ParticipantID: String] = [:]
        for author in conflict.authors {
            authors[author] = await names.key(of: author).map(directory.name)
        }
        return ConflictInfo(
            session: hexadecimal(conflict.session.bytes),
            about: conflict.subject.word,
            key: conflict.key,
            activity: await node.activity(of: conflict.session),
            base: describe(conflict.base),
            kept: describe(conflict.kept, authors),
            lost: conflict.lost.map { describe($0, authors) }
        )
    }

    /// One side; an author that this node has never met is shown by the start of its identifier.
    private func describe(
        _ side: Conflict.Side,
        _ authors: [ParticipantID: String]
    ) -> ConflictInfo.Side {
        let content: ConflictInfo.Content = describe(side.content)
        let id: String? = side.author.map { hexadecimal($0.bytes) }
        return ConflictInfo.Side(
            value: content.value,
            encoding: content.encoding,
            author: side.author.flatMap { authors[$0] } ?? id.map { String($0.prefix(8)) },
            participant: id,
            revision: side.revision?.description
        )
    }

    /// Text as text, other bytes in hexadecimal and marked, a counter as a number, a set as a list.
    private func describe(_ content: Conflict.Content?) -> ConflictInfo.Content {
        func text(_ bytes: [UInt8]) -> String? { String(validating: bytes, as: UTF8.self) }
        switch content {
        case .bytes(let bytes)?:
            if let text = text(bytes) { return .init(value: .string(text)) }
            return .init(value: .string(hexadecimal(bytes)), encoding: "hex")
        case .counter(let sum)?: return .init(value: .integer(sum))
        case .set(let elements)?:
            let texts = elements.compactMap(text)
            if texts.count == elements.count {
                return .init(value: .array(texts.map(JSON.string)))
            }
            let encoded = elements.map { JSON.string(hexadecimal($0)) }
            return .init(value: .array(encoded), encoding: "hex")
        case nil: return .init(value: .null)
        }
    }
}

extension Conflict.Subject {
    /// Its name in requests and responses.
    fileprivate var word: String {
        switch self {
        case .value: "value"
        case .activity: "activity"
        case .ending: "ending"
        case .session: "session"
        }
    }
}

extension SettledConflict {
    init(_ session: SessionID, _ subject: Conflict.Subject, key: String) {
        self.init(session: hexadecimal(session.bytes), about: subject.word, key: key)
    }
}
