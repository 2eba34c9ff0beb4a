import Huddle

/// The lines that the server writes: the tag first, the body sorted by key, and `id` last.
enum Line {
    static func success(_ body: (any Encodable)?, id: JSON?) -> String {
        let text: String = line(JSON.Member("ok", true), body, id: id)
        guard body is PeerList else { return text }
        // JSONEncoder writes 0.0 as 0, which clients in some languages would read as an integer.
        return text.replacing(/(?:Milliseconds|Percent)":\d+(?=[,}])/) { "\($0.output).0" }
    }

    static func failure(_ failure: ControlFailure, id: JSON? = .none) -> String {
        line(JSON.Member("error", JSON(encoding: failure)), nil, id: id)
    }

    static func event(_ kind: EventKind, _ body: any Encodable) -> String {
        line(JSON.Member("event", .string(kind.rawValue)), body, id: .none)
    }

    private static func line(_ tag: JSON.Member, _ body: (any Encodable)?, id: JSON?) -> String {
        var members: [JSON.Member] = [tag]
        if let body, case .none = id, let fields = JSON.plainFields(of: body) {
            return JSON.object(members).description.dropLast() + "," + fields
        }
        if let body { members += JSON(encoding: body).members ?? [] }
        if let id { members.append(JSON.Member("id", id)) }
        return JSON.object(members).description
    }
}
