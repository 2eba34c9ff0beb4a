import Huddle
import HuddleClient

/// Reads the members of a request, with errors that name them.
///
/// A fault does not stop the reading; the first one is thrown by ``finish()``.
struct RequestFields {
    let operation: String
    /// The members that were asked for, whether or not the request has them.
    private(set) var known: [String] = []

    private let json: JSON
    private var failure: ControlFailure?

    init(_ json: JSON) { (self.json, operation) = (json, json["op"]?.text ?? "") }

    /// Throws for a member that nobody has asked for, or else the first fault.
    func finish() throws(ControlFailure) {
        for member in json.members ?? []
        where !known.contains(member.key) && member.key != "op" && member.key != "id" {
            throw UnknownField(name: member.key, operation: operation)
                .failure(known: known, unused: known.filter { json[$0] ?? .null == .null })
        }
        if let failure { throw failure }
    }

    mutating func fail(_ failure: ControlFailure) { self.failure = self.failure ?? failure }

    /// Returns a member of any type; `null` counts as absent.
    mutating func any(_ key: String) -> JSON? {
        known.append(key)
        guard let field = json[key], field != .null else { return .none }
        return field
    }

    /// Returns a member that `read` accepts; `expected` says what that is.
    mutating func value<Value>(
        _ key: String,
        _ expected: String,
        _ read: (JSON) -> Value?
    ) -> Value? {
        guard let field = any(key) else { return nil }
        if let value = read(field) { return value }
        fail(.request("'\(key)' of '\(operation)' must be \(expected)"))
        return nil
    }

    mutating func text(_ key: String) -> String? { value(key, "a string", \.text) }

    /// Reads the text of a condition, for which `null` is a mistake and not the absence of one.
    mutating func condition(_ key: String) -> String? {
        if json[key] == .some(.null) {
            let message: String = "'\(key)' of '\(operation)' is null, which is no condition"
            let hint: String = "use 'ifAbsent' for a key that must not exist, or omit the field"
            fail(ControlFailure("request", message, hint: hint, exit: 2))
        }
        return text(key)
    }

    mutating func flag(_ key: String) -> Bool? { value(key, "true or false", \.flag) }

    mutating func number(_ key: String) -> Int? {
        value(key, "a whole number") { $0.whole.map(Int.init) }
    }

    mutating func texts(_ key: String) -> [String]? { list(key, "an array of strings", \.text) }

    mutating func list<Element>(
        _ key: String,
        _ expected: String,
        _ read: (JSON) -> Element?
    ) -> [Element]? {
        value(key, expected) { field in
            let elements: [Element]? = field.elements?.compactMap(read)
            return elements?.count == field.elements?.count ? elements : nil
        }
    }

    /// Fails unless the member that was read last is there; the failed request never uses `fallback`.
    mutating func require<Value>(_ value: Value?, or fallback: Value) -> Value {
        if value == nil { fail(.request("'\(operation)' requires '\(known.last ?? "")'")) }
        return value ?? fallback
    }

    mutating func required(_ key: String) -> String { require(text(key), or: "") }

    mutating func count(_ key: String) -> Int {
        let count: Int? = value(key, "a whole number") {
            $0.whole.flatMap { $0 < 0 ? nil : Int($0) }
        }
        return require(count, or: 0)
    }
}
