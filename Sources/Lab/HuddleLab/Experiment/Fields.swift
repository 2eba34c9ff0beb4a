import Foundation
import HuddleConsole
import MeshFaults
import MeshWire

/// The members of a JSON5 object, checked against the keys that it may have.
struct Fields {
    private let object: JSON5
    /// In the order of the file, with keys in lower case.
    private(set) var members: [(key: String, value: JSON5)] = []

    init(_ object: JSON5, keys: [String]) throws(FileError) {
        guard case .object(let found) = object.content else {
            throw object.error("expected an object such as { \(keys[0]): … }")
        }
        self.object = object
        for (key, value) in found {
            let name: String = try key.text().lowercased()
            guard keys.contains(name) else { throw key.unknown("key", name, among: keys) }
            guard self[name] == nil else { throw key.error("'\(name)' is given twice") }
            members.append((name, value))
        }
    }

    subscript(key: String) -> JSON5? { members.first { $0.key == key }?.value }

    func require(_ key: String) throws(FileError) -> JSON5 {
        guard let value = self[key] else {
            throw object.error("this object needs the key '\(key)'")
        }
        return value
    }

    /// Throws if the object has one of `keys`, which do not apply to `subject`.
    func reject(_ keys: [String], for subject: String) throws(FileError) {
        guard let (key, value) = members.first(where: { keys.contains($0.key) }) else { return }
        throw value.error("'\(key)' does not apply to \(subject)")
    }
}

extension JSON5 {
    func text() throws(FileError) -> String {
        switch content {
        case .string(let text), .word(let text): return text.trimmingCharacters(in: .whitespaces)
        case .array, .object: throw error("expected a single value")
        }
    }

    /// Returns the items of an array; any other value counts as an array of one.
    func list(limit: Int) throws(FileError) -> [JSON5] {
        guard case .array(let items) = content else { return [self] }
        guard items.count <= limit else { throw error("this list may have at most \(limit) items") }
        return items
    }

    func integer<Number: FixedWidthInteger>(
        in range: ClosedRange<Number>
    ) throws(FileError) -> Number {
        let text: String = try text().lowercased()
        let number: Number? =
            text.hasPrefix("0x") ? Number(text.dropFirst(2), radix: 16) : Number(text)
        guard let number, range.contains(number) else {
            throw error("expected a whole number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    func flag() throws(FileError) -> Bool {
        guard let flag = Bool(try text().lowercased()) else {
            throw error("expected true or false")
        }
        return flag
    }

    func choice<Choice: CaseIterable & RawRepresentable<String>>(
        _ subject: String
    ) throws(FileError) -> Choice {
        let name: String = try text().lowercased()
        if let choice = Choice(rawValue: name) { return choice }
        throw unknown(subject, name, among: Choice.allCases.map(\.rawValue))
    }

    /// Reads a quantity with a unit from `part` of the value, or from all of it.
    func quantity<Value>(
        _ part: String? = nil,
        _ read: (String, String) throws -> Value
    ) throws(FileError) -> Value {
        let text: String = try text()
        do {
            return try read((part ?? text).filter { !$0.isWhitespace }, "")
        } catch {
            throw self.error("\(error)")
        }
    }

    func seconds(_ part: String? = nil) throws(FileError) -> Double {
        try quantity(part, FaultUnits.time).milliseconds / 1000
    }

    func hint(for word: String, among known: [String]) -> String? {
        suggestion(for: String(word.prefix(100)), among: known).map { "did you mean '\($0)'?" }
    }

    func unknown(_ subject: String, _ name: String, among known: [String]) -> FileError {
        let hint: String =
            self.hint(for: name, among: known)
            ?? (known.isEmpty ? "none is defined" : "use one of: \(known.joined(separator: ", "))")
        return error("unknown \(subject) '\(name.prefix(100))'; \(hint)")
    }
}
