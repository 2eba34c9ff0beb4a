import Foundation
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

    /// The largest file; a session's values take less, even with every byte escaped in UTF-16.
    static let byteLimit: Int = 16 << 20
    private static let version: Int64 = 1

    let values: [ValueInfo]

    /// The file's contents, with one value on each line.
    var text: String {
        let lines: [String] = values.map { value in
            let entry: JSON = .record([
                "key": .string(value.key), "value": value.value.map(JSON.string),
                "encoding": value.encoding.map(JSON.string),
            ])
            return "\n  \(entry)"
        }
        return #"{"version":\#(Self.version),"values":["# + lines.joined(separator: ",") + "\n]}\n"
    }
}

extension ValueBackup {
    /// Reads a backup, or the output of `huddle values list --json`; the values come out in hexadecimal.
    init(parsing bytes: [UInt8]) throws(Problem) {
        let json: JSON = try Self.parse(bytes)
        if let version = json["version"], version.whole != Self.version {
            throw Problem(
                reason: "it has version \(version), and this Huddle reads version \(Self.version)"
            )
        }
        guard let entries = json["values"]?.elements else {
            throw Problem(reason: "it has no list named 'values'")
        }
        guard entries.count <= Limits.valueKeys else {
            throw Problem(
                reason: "it has \(entries.count) values, and a session holds \(Limits.valueKeys)"
            )
        }
        var (values, keys): ([ValueInfo], Set<[UInt8]>) = ([], [])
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
            values.append(ValueInfo(key: key, bytes: try Self.value(of: entry, key: key)))
        }
        self.values = values
    }

    /// Accepts the byte order marks that Windows editors and PowerShell write.
    private static func parse(_ bytes: [UInt8]) throws(Problem) -> JSON {
        let isWide: Bool = bytes.starts(with: [0xff, 0xfe]) || bytes.starts(with: [0xfe, 0xff])
        guard
            let text = isWide
                ? String(bytes: bytes, encoding: .utf16) : String(validating: bytes, as: UTF8.self)
        else { throw Problem(reason: "it is not UTF-8") }
        do {
            let body: [UInt8] = Array(text.utf8)
            let start: Int = body.starts(with: [0xef, 0xbb, 0xbf]) ? 3 : 0
            return try JSON(parsing: Array(body[start...]), uniqueKeys: true)
        } catch {
            throw Problem(
                reason: error == .repeatedKey
                    ? "an object has the same field twice" : "it is not complete, valid JSON"
            )
        }
    }

    private static func value(of entry: JSON, key: String) throws(Problem) -> [UInt8] {
        let known: [String] = ["key", "value", "encoding", "revision"]
        if let field = entry.members?.first(where: { !known.contains($0.key) }) {
            throw Problem(reason: "the entry of '\(key)' has the unknown field '\(field.key)'")
        }
        guard let text = entry["value"]?.text else {
            throw Problem(reason: "the entry of '\(key)' needs a 'value' in quotes")
        }
        let decoded: [UInt8]?
        switch entry["encoding"] ?? .null {
        case .null: decoded = Array(text.utf8)
        case .string("hex"): decoded = bytes(hexadecimal: text)
        default: throw Problem(reason: "the 'encoding' of '\(key)' must be hex, or absent")
        }
        guard let decoded else {
            throw Problem(
                reason: "the value of '\(key)' needs two hexadecimal digits for each byte"
            )
        }
        guard decoded.count <= Limits.valueBytes else {
            throw Problem(reason: "the value of '\(key)' has more than \(Limits.valueBytes) bytes")
        }
        return decoded
    }
}
