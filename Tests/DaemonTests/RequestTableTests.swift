import Huddle
import HuddleControl
import Testing

@Suite("Unknown fields of requests")
struct RequestTableTests {
    private func decode(_ operation: String, with field: String) throws(ControlFailure) -> [String]
    {
        let request: JSON = ["op": .string(operation), "key": "k", "value": "v", field: "x"]
        return try RequestTable.decode(request, line: [], payloads: []).tag.warnings
    }

    @Test(
        "one that is nearly known is refused with a suggestion",
        arguments: [
            ("if_revision", "ifRevision"), ("IF-ABSENT", "ifAbsent"), ("ifRevison", "ifRevision"),
            ("expcet", "expect"), ("expected", "expect"), ("sessions", "session"),
            ("encodeing", "encoding"),
        ]
    )
    func nearMiss(field: String, meant: String) {
        let failure = #expect(throws: ControlFailure.self) { try decode("values.set", with: field) }
        #expect(failure?.hint == "did you mean '\(meant)'?" && failure?.exit == 2)
    }

    @Test(
        "a condition that the operation lacks is refused",
        arguments: [
            ("values.get", "expect"), ("values.set", "ifNewer"), ("room.leave", "if_alone"),
        ]
    )
    func condition(operation: String, field: String) {
        let failure = #expect(throws: ControlFailure.self) { try decode(operation, with: field) }
        #expect(failure?.message.contains("without that condition") == true)
    }

    @Test("any other gets a warning", arguments: ["comment", "values", "iface", "ke", ""])
    func warning(field: String) throws {
        #expect(
            try decode("values.set", with: field)
                == ["'values.set' has no field '\(field)', so it was ignored"]
        )
    }
}
