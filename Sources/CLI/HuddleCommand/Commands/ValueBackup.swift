import Huddle
import HuddleConsole
import HuddleControl
import MeshWire

/// The file that `huddle values export` writes and `huddle values import` reads.
///
/// ```json
/// {"version":1,"values":[{"key":"topic","value":"tea"},{"key":"icon","value":"00ff","encoding":"hex"}]}
/// ```
struct ValueBackup {
    /// Why a file is not a backup.
    struct Problem: Error { let reason: String }

    /// The largest file; an export takes less, even with every byte escaped.
    static let byteLimit: Int = 256 << 20
    private static let version: Int64 = 1

    let values: [ValueInfo]

    /// The file's contents, with one value on each line.
    var contents: [UInt8] {
        var bytes: [UInt8] = Array(#"{"version":\#(Self.version),"values":["#.utf8)
        for (index, value) in values.enumerated() {
            bytes += (index == 0 ? "\n  " : ",\n  ").utf8
            bytes += Self.entry(for: value).encoded
        }
        bytes += "\n]}\n".utf8
        return bytes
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
    /// Reads a backup, or the output of `huddle values list --json`.
    init(parsing text: String) throws(Problem) {
        let json: JSON = try Self.parse(text)
        if let version = json["version"], version.whole != Self.version {
            throw Problem(
                reason: "it has version \(version), and this Huddle reads version \(Self.version)"
            )
        }
        guard let entries = json["values"]?.elements else {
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
        self.values = values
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
