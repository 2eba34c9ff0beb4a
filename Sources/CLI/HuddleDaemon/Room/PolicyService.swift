import Huddle
import HuddleClient

/// The response to `room.policy`.
package struct PolicyInfo: Codable, Sendable {
    package let policy: String
    /// After this time, a side that is not primary takes all writes as mergeable.
    package var survivorMilliseconds: Int64?
}

/// Shows and changes the room's partition policy.
package struct PolicyService {
    /// What a node logs at the start that takes a stored room from `available` to the default.
    package static let upgradeNotice: String =
        "the room's policy is now 'majority', so only the primary side takes writes; "
        + "to keep 'available', run 'huddle policy available'"

    let node: Node

    /// Sets the policy if `word` names one, and returns the policy in force.
    func run(_ word: String?, survivorMilliseconds: Int?) async throws -> PolicyInfo {
        let wanted: PartitionPolicy? = try Self.parse(word, survivor: survivorMilliseconds)
        let room: Room = try await node.requireRoom()
        do throws(HuddleError) {
            if let wanted { try await room.setPolicy(wanted) }
        } catch {
            guard error.kind == .suspended else { throw error }
            // The usual advice names --mergeable, which no change of policy can be.
            var failure: ControlFailure = ControlFailure(describing: error)
            failure.hint =
                "repeat the command on the primary side, reconnect the missing members, "
                + "or run 'huddle adopt' if they are gone for good"
            throw failure
        }
        let policy: PartitionPolicy = await room.policy
        return PolicyInfo(policy: policy.word, survivorMilliseconds: policy.survivorMilliseconds)
    }

    private static func parse(
        _ word: String?,
        survivor: Int?
    ) throws(ControlFailure) -> PartitionPolicy? {
        switch (word, survivor) {
        case (nil, nil): return nil
        case ("available"?, nil): return .available
        case ("majority"?, nil): return .majority
        case ("majority"?, let milliseconds?):
            guard (1...Int(UInt32.max)).contains(milliseconds) else {
                throw .request("the survivor timeout must be 1 to \(UInt32.max) ms")
            }
            return .majority(survivor: .milliseconds(milliseconds))
        case (nil, _?), ("available"?, _?):
            throw .request("a survivor timeout requires the policy 'majority'")
        case (let other?, _):
            throw .request("the policy must be 'majority' or 'available', not '\(other)'")
        }
    }
}
