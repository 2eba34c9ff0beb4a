import Foundation
import Huddle
import HuddleClient
import Testing

@testable import HuddleControl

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

        let table = try read("CLI/HuddleControl/RequestTable.swift")
        let operations =
            Request.Operation.allCases.map(\.rawValue)
            + table.matches(of: /case "([\w.]+)":/).map { String($0.1) }
        #expect(Set(documented.keys.map(String.init)) == Set(operations))
        for operation in operations {
            var fields = RequestFields(["op": .string(operation)])
            _ = RequestTable.read(&fields, payloads: [])
            let listed = Set((documented[operation[...]] ?? []).map(String.init))
            // The cells of these also name the members of a field, or one of its values.
            let isNested = ["probe", "values.import", "values.acknowledgeMany", "subscribe"]
                .contains(operation)
            #expect(
                isNested ? listed.isSuperset(of: fields.known) : listed == Set(fields.known),
                "\(operation)"
            )
        }

        let events = cases(in: try read("CLI/HuddleDaemon/Model/Events.swift")[...])
        #expect(Set(rows(under: "Event").flatMap { words($0[0]) }) == Set(events.values))
    }
}
