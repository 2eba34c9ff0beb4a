import FoundationEssentials

/// The reason why a text was rejected as JSON.
package enum JSONError: Error, Hashable, Sendable {
    case syntax
    case tooDeep(at: Int)
    case repeatedKey
}

extension JSON {
    /// The deepest nesting that the parser accepts.
    package static let depthMaximum: Int = 16

    /// Parses one value from untrusted UTF-8.
    package init(parsing bytes: [UInt8], uniqueKeys: Bool = false) throws(JSONError) {
        if let object = PlainJSONScanner.object(in: bytes) {
            self = object
            return
        }
        let keys: Int = try Self.countKeys(checking: bytes)
        do {
            try self.init(decoding: Data(bytes))
        } catch {
            throw .syntax
        }
        if uniqueKeys, keyCount < keys { throw .repeatedKey }
    }

    /// Converts a typed value; one that JSON cannot represent becomes `null`.
    package init(encoding value: some Encodable) {
        self = (try? JSON(decoding: JSONEncoder().encode(value))) ?? .null
    }

    /// `Decodable` finds a value's type by failing on the others, so an object takes a shortcut.
    private init(decoding data: Data) throws {
        self =
            data.first == UInt8(ascii: "{")
            ? JSON(sorting: try JSONDecoder().decode([String: JSON].self, from: data))
            : try JSONDecoder().decode(JSON.self, from: data)
    }

    private var keyCount: Int {
        (members?.map(\.value) ?? elements ?? []).reduce(members?.count ?? 0) { $0 + $1.keyCount }
    }

    /// Counts the keys, and rejects what `JSONDecoder` tolerates: depth, trailing commas and UTF-16.
    private static func countKeys(checking bytes: [UInt8]) throws(JSONError) -> Int {
        var (depth, keys): (Int, Int) = (0, 0)
        var (isQuoted, isEscaped, followsComma): (Bool, Bool, Bool) = (false, false, false)
        for (offset, byte) in bytes.enumerated() {
            let scalar: Unicode.Scalar = Unicode.Scalar(byte)
            switch scalar {
            case "\0": throw .syntax
            case _ where isEscaped: isEscaped = false
            case _ where isQuoted: (isQuoted, isEscaped) = (scalar != "\"", scalar == "\\")
            case " ", "\t", "\r", "\n": continue
            case "]", "}":
                if followsComma { throw .syntax }
                depth -= 1
            case _ where depth >= depthMaximum: throw .tooDeep(at: offset)
            case "[", "{": depth += 1
            case "\"": isQuoted = true
            case ":": keys += 1
            default: break
            }
            followsComma = scalar == ","
        }
        return keys
    }
}
