import Foundation
import Testing

@Suite("The control socket's reference page", .sideBySide)
struct ControlReferenceTests {
    private func read(_ path: String) throws -> String {
        let root = URL(filePath: #filePath).appending(path: "../../../Sources").standardized
        return try String(contentsOf: root.appending(path: path), encoding: .utf8)
    }

    /// Returns the names that the cases of an enumeration have in JSON, by the cases' own names.
    private func cases(in source: Substring) -> [Substring: Substring] {
        var names: [Substring: Substring] = [:]
        for line in source.prefix(while: { $0 != "}" }).matches(of: /case (.*)/) {
            for item in line.1.matches(of: /(\w+)(?: = "(.*?)")?/) {
                names[item.1] = item.2 ?? item.1
            }
        }
        return names
    }

    @Test("it lists exactly the operations, with all their fields, and all events")
    func isComplete() throws {
        let page = try read("API/Huddle/Huddle.docc/ControlSocket.md")
        let tables = page.components(separatedBy: "\n\n")
        func rows(under heading: String) -> [[Substring]] {
            tables.filter { $0.hasPrefix("| \(heading) |") }.flatMap {
                $0.split(separator: "\n").dropFirst(2)
            }
            .map { $0.split(separator: "|") }
        }
        func words(_ cell: Substring) -> [Substring] { cell.matches(of: /`([\w.]+)`/).map(\.1) }
        let documented = Dictionary(
            uniqueKeysWithValues: rows(under: "Operation").map { (words($0[0])[0], words($0[1])) }
        )

        let request = try read("CLI/HuddleControl/Request.swift")
        let operations = cases(
            in: request[try #require(request.firstRange(of: "enum CodingKeys")).upperBound...]
        )
        let messages = try read("CLI/HuddleControl/Messages/MessageRequest.swift")
        let messageOperations = messages.matches(of: /case "([\w.]+)":/).map(\.1)
        #expect(Set(documented.keys) == Set(operations.values).union(messageOperations))

        for declaration in request.matches(of: /case (\w+)\(([^)]*)\)/) {
            let operation = try #require(operations[declaration.1])
            for field in declaration.2.matches(of: /(\w+):/) {
                #expect(
                    documented[operation]?.contains(field.1) == true,
                    "\(field.1) of \(operation)"
                )
            }
        }
        let messageFields = messages.matches(of: /(?:optional\(|count\(|json\[)\s*"(\w+)"/).map(\.1)
        #expect(
            Set(messageFields) == Set(messageOperations.flatMap { documented[$0] ?? [] } + ["op"])
        )

        let events = cases(in: try read("CLI/HuddleControl/Events.swift")[...])
        #expect(Set(rows(under: "Event").flatMap { words($0[0]) }) == Set(events.values))
    }
}
