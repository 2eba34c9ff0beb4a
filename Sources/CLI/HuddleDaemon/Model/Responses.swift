import Huddle
package import HuddleClient

package struct PeerList: Codable, Sendable {
    package let peers: [PeerInfo]
    /// The members whose nodes are stopped; absent if there are none.
    package var offline: [MemberKey]?
}

/// A member that may be offline, and the response to `room.remove`.
package struct MemberKey: Codable, Hashable, Sendable {
    package let name: String
    package let fingerprint: String
}

/// A member whose name this node knows with another key.
package struct KeyChange: Codable, Sendable {
    package let name: String
    package let fingerprint: String
    package let expected: String

    package var message: String {
        "'\(name)' has the key \(fingerprint.prefix(8)), but that name is also known with the key "
            + "\(expected.prefix(8)); confirm the member's key with 'huddle keys verify'"
    }
}

package struct SessionList: Codable, Sendable { package let sessions: [SessionInfo] }
package struct ValueList: Codable, Sendable { package let values: [ValueInfo] }
package struct NoticeList: Codable, Sendable { package let notices: [NoticeInfo] }
package struct InviteList: Codable, Sendable {
    package let invites: [InviteInfo]
    /// Those that are used up, but still admit a guest that has not arrived.
    package var reserved: [InviteInfo]?
}

/// The response to `room.adopt`, once this side of the room is the primary one.
package struct Adoption: Codable, Sendable {
    package let wasPrimary: Bool
    /// The other members on this side.
    package var members: [String]?
    /// Present if the room has given up writes that were lost in a restart.
    package var gaveUpWrites: Bool?
}

/// The response to `down`.
package struct Shutdown: Codable, Sendable {
    package let pid: Int32
    @Nullable package var resumes: String?
    package let losesValues: Bool
    /// Present if the node was a temporary member, which needs its invitation again.
    package var wasTemporary: Bool?
}

/// The response to `room.create`, `room.join` and `room.recover`.
package struct EnteredRoom: Codable, Sendable {
    package let room: String
    package var members: [String]?
    /// Why the room could not be stored.
    package var storeFailure: String?
}

/// The response to `room.leave`.
package struct LeftRoom: Codable, Sendable {
    @Nullable package var room: String?
    package var stopped: String?
    /// Present if the room had values and no other member was online.
    package var losesValues: Bool?
    /// The database that was kept, because it may be the only copy.
    package var keptDatabase: String?
    /// The ID by which `room.recover` opens that database.
    package var keptRoom: String?
    /// Present if the room goes on without this node.
    package var hasOtherMembers: Bool?
}

/// The response to `room.kept`.
package struct KeptRoomList: Codable, Sendable {
    package struct Entry: Codable, Sendable {
        package let id: String
        package let name: String
        package let path: String
    }

    package let rooms: [Entry]
}

/// The response to `invite.open`.
package struct InviteInfo: Codable, Sendable {
    /// Empty once the node has restarted.
    package let code: String
    package let link: String
    package let slot: Int
    package let secondsLeft: Int64
    package var usesLeft: Int?
    /// The interfaces that the node is restricted to.
    package var interfaces: [String]?
    /// Present if the link outlasts the node's process.
    package var isLasting: Bool?
}

/// The response to `keys.verify`.
package struct KeyOwner: Codable, Sendable {
    package let name: String
    package let isLocal: Bool
}

/// The response to `chat.send`.
package struct ChatReceipt: Codable, Sendable {
    package let delivered: [String]
    package let missed: [String]
}

/// A shared value; `value` is `null` in the event for a deletion.
package struct ValueInfo: Codable, Sendable {
    package let key: String
    @Nullable package var value: String?
    /// `hex` if the value is not UTF-8.
    package var encoding: String?
    package var revision: String?
    /// Present if the value ends with its owner.
    package var isEphemeral: Bool?
}

/// The response to the last request of a `values.import`.
package struct ImportedValues: Codable, Sendable {
    package let imported: Int
    package let deleted: Int
    package let revision: String
}

/// The response to `values.set` and `values.delete`.
package struct WrittenValue: Codable, Sendable {
    package let key: String
    package var revision: String?
}

/// The response to `values.conflicts`.
package struct ConflictList: Codable, Sendable {
    package var conflicts: [ConflictInfo]
    /// The number of all that the request selects, on any page.
    package let count: Int
    /// The `after` of the next page, if there is one.
    package var next: String?
    package let unlisted: Int
}

/// A conflict as a client has seen it.
package struct SeenConflict: Codable, Sendable {
    package let session: String
    package let about: String
    package let key: String
    package let lostCount: Int

    package init(session: String, about: String, key: String, lostCount: Int) {
        self.session = session
        self.about = about
        self.key = key
        self.lostCount = lostCount
    }
}

/// The response to `values.acknowledgeMany`.
package struct SettledCount: Codable, Sendable { package let acknowledged: Int }

/// An unresolved conflict.
package struct ConflictInfo: Codable, Sendable {
    /// A string, a number for a counter, an array for a set, or `null`.
    package struct Content: Codable, Sendable {
        package let value: JSON
        package var encoding: String?
    }

    package struct Side: Codable, Sendable {
        package let value: JSON
        package var encoding: String?
        @Nullable package var author: String?
        @Nullable package var participant: String?
        @Nullable package var revision: String?
    }

    package let session: String
    package let about: String
    package let key: String
    @Nullable package var activity: String?
    package let base: Content
    package let kept: Side
    package let lost: [Side]
}

/// The response to `values.acknowledge`, and the `settled` event.
struct SettledConflict: Encodable, Sendable {
    let session: String
    let about: String
    let key: String
}

/// A notice from a member.
package struct NoticeInfo: Codable, Sendable {
    package let number: Int
    package let who: String
    package let text: String
    package var session: String?
    package var invitesTo: String?
    package var isAnswered: Bool?
}

/// The response to `notices.answer`.
package struct AnsweredNotice: Codable, Sendable {
    package let who: String
    package let text: String
}

/// The response to `activity.start`.
package struct StartedActivity: Codable, Sendable {
    package let session: String
    package let activity: String
    package let isNew: Bool
}

/// The response to `session.start` and `session.join`.
struct JoinedSession: Encodable, Sendable {
    let session: String
    @Nullable var participant: String?
}

/// The response to `messages.list`.
package struct MessageList: Codable, Sendable {
    package struct Entry: Codable, Sendable {
        package let from: String
        package let text: String
        package let bytes: Int
        /// Arrival time on the monotonic clock, in nanoseconds.
        package let at: Int64
    }

    package let messages: [Entry]
    package let count: Int
    package let dropped: Int
}

extension ConflictList: LargeBody {
    package var byteCount: Int {
        conflicts.flatMap { [$0.base.value, $0.kept.value] + $0.lost.map(\.value) }
            .reduce(0) { $0 + ($1.text?.utf8.count ?? 0) + 128 }
    }
}

extension MessageList: LargeBody {
    package var byteCount: Int { messages.count * 384 }
}

extension FileList: LargeBody {
    package var byteCount: Int { files.count * 512 }
}
