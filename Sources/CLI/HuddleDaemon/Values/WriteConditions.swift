import Huddle
import HuddleClient

/// The conditions of a request to write, all of which must hold.
struct WriteConditions {
    private var expectations: [Values.Expectation] = []

    init(ifAbsent: Bool?, value: String?, revision: String?) throws(ControlFailure) {
        if ifAbsent == true { expectations.append(.absent) }
        if let value { expectations.append(.value(Array(value.utf8))) }
        guard let revision else { return }
        guard let parsed = Revision(revision) else {
            throw .request("'\(revision)' is not a valid revision")
        }
        expectations.append(.revision(parsed))
    }

    /// The condition, unless there are several.
    var single: Values.Expectation? {
        expectations.count > 1 ? nil : expectations.first ?? .anything
    }

    /// Returns the one condition that the room must check, or throws a conflict.
    ///
    /// Several are checked here; they still hold at the write if the revision has not changed.
    func expectation(
        for key: String,
        in values: Values,
        mergeable: Bool
    ) async throws -> Values.Expectation {
        if let single { return single }
        let current: Value? = try await values.current(key, mergeable: mergeable)
        guard let current, expectations == [.value(current.bytes), .revision(current.revision)]
        else {
            throw ValueError.conflict(current: current?.revision)
        }
        return .revision(current.revision)
    }
}
