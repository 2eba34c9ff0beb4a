import Huddle
import HuddleClient
import MeshWire

/// Lists and settles what a merge could not join.
struct ConflictService: Sendable {
    /// The most conflicts of one response; it has fewer if they are large.
    static let pageLimit: Int = 1000

    let node: Node
    let names: NameService
    let sessions: SessionService

    func list(
        _ name: String?,
        _ isLocal: Bool?,
        after cursor: String?,
        limit: Int?
    ) async throws -> ConflictList {
        let last: Conflict.ID? = try cursor.map(Conflict.ID.init(cursor:))
        let (all, session): (ConflictSnapshot, SessionID?) = try await snapshot(name, isLocal)
        let page: [Conflict] = all.page(
            after: last,
            in: session,
            limit: min(limit ?? Self.pageLimit, Self.pageLimit),
            byteLimit: 1 << 20
        )
        let directory: MemberDirectory = await names.directory()
        var list: [ConflictInfo] = []
        for conflict in page { list.append(await describe(conflict, directory)) }
        let end: Conflict.ID? = page.last?.id
        let hasMore: Bool = end != nil && !all.page(after: end, in: session, limit: 1).isEmpty
        return ConflictList(
            conflicts: list,
            count: all.count(in: session),
            next: hasMore ? end?.cursor : nil,
            unlisted: all.unlisted
        )
    }

    func acknowledge(
        _ key: String,
        about: String,
        _ name: String?,
        _ isLocal: Bool?
    ) async throws -> SettledConflict {
        let room = try await node.requireRoom()
        let subject: Conflict.Subject = try Conflict.Subject(word: about)
        let (all, session): (ConflictSnapshot, SessionID?) = try await snapshot(name, isLocal)
        let meant: [Conflict] = (session.map { [$0] } ?? all.sessions).compactMap {
            all[Conflict.ID(session: $0, subject: subject, key: key)]
        }
        guard let conflict = meant.first else {
            throw ControlFailure(
                "noConflict",
                key.isEmpty && subject != .value
                    ? "no unresolved conflict with the subject '\(about)'"
                    : "no unresolved conflict for '\(key)'",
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

    func acknowledge(_ seen: [SeenConflict]) async throws -> SettledCount {
        let receipts: [(id: Conflict.ID, lostCount: Int)] = try seen.map {
            (try Conflict.ID(session: $0.session, about: $0.about, key: $0.key), $0.lostCount)
        }
        return SettledCount(acknowledged: try await node.requireRoom().acknowledge(receipts))
    }

    /// Returns the room's conflicts, and the session that the request names, which may be gone.
    private func snapshot(
        _ name: String?,
        _ isLocal: Bool?
    ) async throws -> (ConflictSnapshot, SessionID?) {
        let room: Room = try await node.requireRoom()
        if isLocal != true { try await node.perform { try await $0.stay.commands.catchUp() } }
        let all: ConflictSnapshot = await room.conflictSnapshot
        guard let name else { return (all, nil) }
        if let named = all.sessions.first(where: { hexadecimal($0.bytes) == name }) {
            return (all, named)
        }
        return (all, name == "room" ? room.shared.id : try await sessions.find(name).id)
    }

    // MARK: Words

    func describe(_ conflict: Conflict) async -> ConflictInfo {
        await describe(conflict, names.directory())
    }

    private func describe(_ conflict: Conflict, _ directory: MemberDirectory) async -> ConflictInfo
    {
        var authors: [ParticipantID: String] = [:]
        for author in conflict.authors {
            authors[author] = await names.key(of: author).map(directory.name)
        }
        return ConflictInfo(
            session: hexadecimal(conflict.session.bytes),
            about: conflict.subject.word,
            key: conflict.key,
            activity: await node.read { $0.stay.summary.activity(of: conflict.session) },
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
        case .machine: "machine"
        }
    }

    fileprivate init(word: String) throws(ControlFailure) {
        guard let subject = Self.allCases.first(where: { $0.word == word }) else {
            throw ControlFailure("request", "unknown conflict subject '\(word)'", exit: 2)
        }
        self = subject
    }
}

extension Conflict.ID {
    /// What a request passes as `after`.
    fileprivate var cursor: String {
        "\(hexadecimal(session.bytes))/\(subject.word)/\(hexadecimal(Array(key.utf8)))"
    }

    fileprivate init(cursor: String) throws(ControlFailure) {
        let parts: [String] = cursor.split(separator: "/", omittingEmptySubsequences: false).map(
            String.init
        )
        guard parts.count == 3,
            let key = bytes(hexadecimal: parts[2]).flatMap({ String(validating: $0, as: UTF8.self) }
            )
        else { throw .request("'after' must be the 'next' of an earlier page") }
        try self.init(session: parts[0], about: parts[1], key: key)
    }

    fileprivate init(session: String, about: String, key: String) throws(ControlFailure) {
        guard let id = bytes(hexadecimal: session).flatMap({ SessionID($0) }),
            key.utf8.count <= Limits.keyBytes
        else {
            throw .request("no conflict can have the session '\(session)' and that key")
        }
        self.init(session: id, subject: try Conflict.Subject(word: about), key: key)
    }
}

extension SettledConflict {
    init(_ session: SessionID, _ subject: Conflict.Subject, key: String) {
        self.init(session: hexadecimal(session.bytes), about: subject.word, key: key)
    }
}
