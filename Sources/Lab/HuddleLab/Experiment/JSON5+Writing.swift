extension JSON5 {
    static func string(_ text: String) -> JSON5 {
        JSON5(content: .string(text), line: 1, column: 1)
    }

    static func word(_ text: String) -> JSON5 { JSON5(content: .word(text), line: 1, column: 1) }

    static func array(_ items: [JSON5]) -> JSON5 {
        JSON5(content: .array(items), line: 1, column: 1)
    }

    static func object(_ members: [(key: String, value: JSON5)]) -> JSON5 {
        JSON5(content: .object(members.map { (.word($0.key), $0.value) }), line: 1, column: 1)
    }

    /// The member of an object with this key in any case; setting `nil` removes it.
    subscript(key: String) -> JSON5? {
        get { members.first { Self.matches($0.key, key) }?.value }
        set {
            var changed: [(key: JSON5, value: JSON5)] = members
            let index: Int = changed.firstIndex { Self.matches($0.key, key) } ?? changed.count
            changed.removeAll { Self.matches($0.key, key) }
            if let newValue { changed.insert((.word(key), newValue), at: index) }
            self = JSON5(content: .object(changed), line: line, column: column)
        }
    }

    /// The value on one line.
    var compactText: String {
        switch content {
        case .word(let text): text
        case .string(let text): RunDirectory.json(text)
        case .array(let items): "[\(items.map(\.compactText).joined(separator: ", "))]"
        case .object(let members):
            "{ \(members.map { "\($0.key.compactText): \($0.value.compactText)" }.joined(separator: ", ")) }"
        }
    }

    /// An object as a file, with a line for each member and for each object in a list.
    var fileText: String {
        let lines: [String] = members.map { key, value in
            guard case .array(let items) = value.content,
                items.contains(where: { !$0.members.isEmpty })
            else {
                return "  \(key.compactText): \(value.compactText),\n"
            }
            return
                "  \(key.compactText): [\n\(items.map { "    \($0.compactText),\n" }.joined())  ],\n"
        }
        return "{\n\(lines.joined())}\n"
    }

    private var members: [(key: JSON5, value: JSON5)] {
        if case .object(let members) = content { members } else { [] }
    }

    private static func matches(_ key: JSON5, _ name: String) -> Bool {
        (try? key.text().lowercased()) == name
    }
}
