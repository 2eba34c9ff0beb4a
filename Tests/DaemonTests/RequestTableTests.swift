import Huddle
import HuddleClient
import HuddleControl
import Testing

@Suite("Unknown fields of requests")
struct RequestTableTests {
    private func decode(
        _ operation: String,
        with field: String,
        _ value: JSON = "x"
    ) throws(ControlFailure) {
        let own: [JSON.Member] =
            operation == "values.set" ? [.init("key", "k"), .init("value", "v")] : []
        let request = JSON.object(
            [JSON.Member("op", .string(operation)), JSON.Member(field, value)] + own
        )
        _ = try RequestTable.decode(request, line: [], payloads: [])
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
        #expect(failure?.hint?.contains("have conditions") == true)
    }

    @Test(
        "the word of another system leads to the right one",
        arguments: [
            ("messages.publish", "recipients", "to"), ("fault.set", "for", "duration"),
            ("fault.set", "seconds", "duration"), ("invite.open", "expires", "seconds"),
        ]
    )
    func synonym(operation: String, field: String, meant: String) {
        let failure = #expect(throws: ControlFailure.self) { try decode(operation, with: field) }
        #expect(failure?.hint == "did you mean '\(meant)'?")
    }

    @Test(
        "any other is refused with the list of fields, whatever its value",
        arguments: ["comment", "values", "iface", ""],
        ["x", JSON.null]
    )
    func other(field: String, value: JSON) {
        let failure = #expect(throws: ControlFailure.self) {
            try decode("values.set", with: field, value)
        }
        #expect(failure?.message == "'values.set' has no field '\(field)'")
        #expect(failure?.hint?.hasPrefix("its fields are key, value, ") == true)
    }

    @Test("a condition that is null is refused", arguments: ["ifRevision", "expect"])
    func nullCondition(field: String) {
        let failure = #expect(throws: ControlFailure.self) {
            try decode("values.set", with: field, .null)
        }
        #expect(failure?.hint?.contains("ifAbsent") == true)
    }
}
