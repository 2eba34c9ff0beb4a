import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshWire

/// The file that `huddle values export` writes and `huddle values import` reads.
///
/// ```json
/// {"version":2,"values":[{"key":"topic","value":"tea"},{"key":"icon","value":"00ff","encoding":"hex"}],
///  "sessions":[{"name":"chess","id":"6368…","values":[{"key":"turn","value":"black"}]}]}
/// ```
/// A file without `sessions` has version 1.
struct ValueBackup {
    /// Why a file is not a backup.
    struct Problem: Error { let reason: String }

    struct Session {
        /// What `--session` finds it by, or starts it as; unique in a backup.
        let name: String
        /// Finds the very session while that still runs.
        let id: String?
        let values: [ValueInfo]
    }

    /// The largest file; the export of a full room takes less, even with every byte escaped.
    static let byteLimit: Int = 400 << 20
    /// The name of the session that ``values`` belong to, unless `--session` names another.
    static let sharedName: String = "room"
    private static let versions: ClosedRange<Int64> = 1...2

    let values: [ValueInfo]
    /// The other sessions.
    var sessions: [Session] = []

    var count: Int { sessions.reduce(values.count) { $0 + $1.values.count } }

    /// Each key after the name of its session, as bytes, because only keys with equal bytes are equal.
    var keys: Set<[[UInt8]]> {
        let all: [Session] = [Session(name: Self.sharedName, id: nil, values: values)] + sessions
        return Set(
            all.flatMap { session in
                session.values.map { [Array(session.name.utf8), Array($0.key.utf8)] }
            }
        )
    }

    /// The file's contents, with one value on each line.
    var contents: [UInt8] { contents(adding: nil, []) }

    /// Returns the file's contents with a further list, which an import ignores.
    func contents(adding field: String?, _ elements: [JSON]) -> [UInt8] {
        var bytes: [UInt8] = Array(#"{"version":\#(sessions.isEmpty ? 1 : 2),"#.utf8)
        if let field {
            bytes += #""\#(field)":[\#n  "#.utf8
            bytes += elements.map(\.encoded).joined(separator: ",\n  ".utf8)
            bytes += "\n],".utf8
        }
        Self.append(values, to: &bytes)
        for (index, session) in sessions.enumerated() {
            bytes += (index == 0 ? #","sessions":["# : ",").utf8
            bytes += #"\#n{"name":\#(JSON.string(session.name)),"#.utf8
            if let id = session.id { bytes += #""id":\#(JSON.string(id)),"#.utf8 }
            Self.append(session.values, to: &bytes)
            bytes += "}".utf8
        }
        bytes += (sessions.isEmpty ? "}\n" : "\n]}\n").utf8
        return bytes
    }

    private static func append(_ values: [ValueInfo], to bytes: inout [UInt8]) {
        bytes += #""values":["#.utf8
        for (index, value) in values.enumerated() {
            bytes += (index == 0 ? "\n  " : ",\n  ").utf8
            bytes += entry(for: value).encoded
        }
        bytes += "\n]".utf8
    }

    /// Returns a value as the file and a request have it.
    static func entry(for value: ValueInfo) -> JSON {
        .record([
            "key": .string(value.key), "value": value.value.map(JSON.string),
            "encoding": value.encoding.map(JSON.string),
        ])
    }
}

extension ValueBackup {
    /// Takes the lasting values of the response to `values.export` or `values.list`.
    init(response: JSON) {
        var shared: [ValueInfo] = Self.lastingValues(in: response)
        var others: [Session] = []
        for session in response["sessions"]?.elements ?? [] {
            let values: [ValueInfo] = Self.lastingValues(in: session)
            guard let name = session["name"]?.text, !values.isEmpty else { continue }
            if name == Self.sharedName {
                shared = values
            } else {
                others.append(Session(name: name, id: session["id"]?.text, values: values))
            }
        }
        self.init(values: shared, sessions: others)
    }

    private static func lastingValues(in list: JSON) -> [ValueInfo] {
        (list["values"]?.elements ?? []).filter { $0["isEphemeral"]?.flag != true }.map {
            ValueInfo(
                importing: $0["key"]?.text ?? "",
                value: $0["value"]?.text,
                encoding: $0["encoding"]?.text
            )
        }
    }

    /// Reads a backup, or the output of `huddle values list --json`.
    init(parsing text: String) throws(Problem) {
        let json: JSON = try Self.parse(text)
        if let version = json["version"], !Self.versions.contains(version.whole ?? 0) {
            throw Problem(
                reason:
                    "it has version \(version), and this Huddle reads up to version \(Self.versions.upperBound)"
            )
        }
        let values: [ValueInfo] = try Self.values(in: json)
        // Without this check, a misspelled field would silently leave out all other sessions.
        let hasSessions: Bool = json["version"]?.whole == 2 || json["sessions"] != .none
        guard let entries = hasSessions ? json["sessions"]?.elements : [] else {
            throw Problem(reason: "it has no list named 'sessions'")
        }
        var sessions: [Session] = []
        for (index, entry) in entries.enumerated() {
            guard let name = entry["name"]?.text, SessionListing.canRestore(as: name) else {
                throw Problem(
                    reason:
                        "session \(index + 1) needs a 'name' of 1 to \(SessionListing.nameLimit) bytes that is neither 'room' nor an ID"
                )
            }
            let id: String? = entry["id"]?.text
            guard !sessions.contains(where: { $0.name == name || id != nil && $0.id == id }) else {
                throw Problem(reason: "the session '\(name)' or its 'id' occurs twice")
            }
            guard index < Limits.sessions - 1 else {
                throw Problem(reason: "it has more than the \(Limits.sessions) sessions of a room")
            }
            do {
                sessions.append(Session(name: name, id: id, values: try Self.values(in: entry)))
            } catch {
                throw Problem(reason: "session '\(name)': \(error.reason)")
            }
        }
        self.init(values: values, sessions: sessions)
    }

    private static func values(in list: JSON) throws(Problem) -> [ValueInfo] {
        guard let entries = list["values"]?.elements else {
            throw Problem(reason: "it has no list named 'values'")
        }
        var values: [ValueInfo] = []
        var keys: Set<[UInt8]> = Set(minimumCapacity: entries.count)
        var byteCount: Int = 0
        for (index, entry) in entries.enumerated() {
            guard let key = entry["key"]?.text, (1...Limits.keyBytes).contains(key.utf8.count)
            else {
                throw Problem(
                    reason: "entry \(index + 1) needs a 'key' of 1 to \(Limits.keyBytes) bytes"
                )
            }
            guard keys.insert(Array(key.utf8)).inserted else {
                throw Problem(reason: "the key '\(key)' occurs twice")
            }
            byteCount += Values.cost(of: key, byteCount: try Self.byteCount(of: entry, key: key))
            guard byteCount <= Values.Usage.largest.byteLimit else {
                throw Problem(
                    reason:
                        "its values exceed the \(Values.Usage.largest.byteLimit >> 20) MiB that a session holds"
                )
            }
            values.append(
                ValueInfo(
                    importing: key,
                    value: entry["value"]?.text,
                    encoding: entry["encoding"]?.text
                )
            )
        }
        return values
    }

    private static func parse(_ text: String) throws(Problem) -> JSON {
        let limit: Int = Values.Usage.largest.keyLimit
        do {
            return try JSON(parsing: Array(text.utf8), uniqueKeys: true, arrayLimit: limit)
        } catch {
            let reason: String =
                switch error {
                case .repeatedKey: "an object has the same field twice"
                case .tooManyElements:
                    "it has more than \(limit) values, and a session holds \(limit)"
                case .syntax, .tooDeep: "it is not complete, valid JSON"
                }
            throw Problem(reason: reason)
        }
    }

    /// Checks an entry, and returns the size of its value.
    private static func byteCount(of entry: JSON, key: String) throws(Problem) -> Int {
        let known: [String] = ["key", "value", "encoding", "revision"]
        if let field = entry.members?.first(where: { !known.contains($0.key) }) {
            throw Problem(reason: "the entry of '\(key)' has the unknown field '\(field.key)'")
        }
        guard let text = entry["value"]?.text else {
            throw Problem(reason: "the entry of '\(key)' needs a 'value' in quotes")
        }
        let count: Int?
        switch entry["encoding"] ?? .null {
        case .null: count = text.utf8.count
        case .string("hex"): count = bytes(hexadecimal: text)?.count
        default: throw Problem(reason: "the 'encoding' of '\(key)' must be hex, or absent")
        }
        guard let count else {
            throw Problem(
                reason: "the value of '\(key)' needs two hexadecimal digits for each byte"
            )
        }
        guard count <= Limits.valueBytes else {
            throw Problem(reason: "the value of '\(key)' has more than \(Limits.valueBytes) bytes")
        }
        return count
    }
}
