import Huddle
package import HuddleClient
package import HuddleMeasurement

/// A request to a daemon; on the control socket, `op` selects the case and the labels are the other keys.
///
/// Fields of type `JSON` accept any value; the server ignores one that it cannot use.
package enum Request: Encodable, Sendable {
    case status, peers, sessions, down
    case subscribe(
        topic: String,
        session: String? = nil,
        key: String? = nil,
        prefix: String? = nil,
        initial: Bool? = nil
    )
    case createRoom(name: String)
    case policy(policy: String? = nil, survivorMilliseconds: Int? = nil)
    case listKeptRooms
    case recoverRoom(room: String)
    case joinRoom(target: String, at: String? = nil, addresses: [String]? = nil)
    case dialMembers(addresses: [String])
    case openInvite(
        uses: Int? = nil,
        seconds: Int? = nil,
        isForProgram: Bool? = nil,
        temporary: Bool? = nil
    )
    case removeMember(member: String)
    case closeRoom
    case closeInvites(slot: Int? = nil)
    case adoptPrimary, leaveRoom, listInvites, listFaults, listNotices
    case setFault(
        partition: [String]?,
        to: [String]? = nil,
        conditions: String? = nil,
        direction: String? = nil,
        duration: String? = nil
    )
    case removeFault(number: Int)
    case probe(plan: ProbePlan)
    case clearFaults(cutsOnly: Bool?)
    case verifyKey(fingerprint: String)
    /// `guest` names the browser guest who wrote the text.
    case sendChat(text: String, guest: String? = nil)
    /// Paths are absolute and percent-encoded.
    case sendFile(path: String, more: [String]? = nil, to: [String]? = nil, guest: String? = nil)
    /// `data` is the next part in Base64, and `attributes` are as `FileAttributes.parameters` has them.
    case uploadFile(name: String, data: String, attributes: String? = nil, more: Bool? = nil)
    case acceptFile(file: String, folder: String? = nil)
    case declineFile(file: String)
    case removeFile(file: String)
    case listFiles(ids: [String]? = nil)
    case getValue(key: String, session: String? = nil, local: Bool? = nil)
    case exportValues(local: Bool?)
    case listValues(session: String?, local: Bool?, prefix: String? = nil, limit: Int? = nil)
    case importValues(
        values: [ValueInfo],
        session: String? = nil,
        replace: Bool? = nil,
        more: Bool? = nil,
        mergeable: Bool? = nil,
        fence: String? = nil
    )
    case setValue(
        key: String,
        value: String,
        session: String? = nil,
        ifAbsent: Bool? = nil,
        expect: String? = nil,
        ifRevision: String? = nil,
        encoding: String? = nil,
        ephemeral: Bool? = nil,
        mergeable: Bool? = nil,
        fence: String? = nil
    )
    case deleteValue(
        key: String,
        session: String?,
        ifAbsent: Bool? = nil,
        expect: String?,
        ifRevision: String?,
        mergeable: Bool? = nil,
        fence: String? = nil
    )
    case acquireLock(name: String, session: String? = nil, timeoutMilliseconds: Int? = nil)
    case checkLock(lock: Int, confirm: Bool? = nil)
    case releaseLock(lock: Int)
    case listLocks
    case listChannels
    case listConflicts(session: String?, local: Bool?, after: String? = nil, limit: Int? = nil)
    case acknowledgeConflicts(conflicts: [SeenConflict])
    case acknowledgeConflict(key: String?, about: String?, session: String?, local: Bool?)
    case answerNotice(number: JSON?, isAccepted: Bool?)
    case startActivity(activity: String, title: String?, payload: JSON?)
    case startSession(activity: String)
    case joinSession(session: String)
    case leaveSession(session: String)
    case endSession(session: String)
    case openMessages(session: String, channel: String?, lane: JSON?)
    case listMessages(session: String, channel: String?, lane: JSON?)
    case sendMessage(
        session: String,
        channel: String?,
        lane: JSON?,
        text: String,
        bytes: JSON? = .none,
        key: JSON? = .none,
        latest: Bool? = nil
    )

    package typealias Operation = CodingKeys

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case status, peers, sessions, down, subscribe, probe
        case createRoom = "room.create"
        case joinRoom = "room.join"
        case adoptPrimary = "room.adopt"
        case policy = "room.policy"
        case leaveRoom = "room.leave"
        case listKeptRooms = "room.kept"
        case recoverRoom = "room.recover"
        case removeMember = "room.remove"
        case closeRoom = "room.close"
        case dialMembers = "room.dial"
        case listInvites = "invite.list"
        case openInvite = "invite.open"
        case closeInvites = "invite.close"
        case setFault = "fault.set"
        case removeFault = "fault.remove"
        case clearFaults = "fault.clear"
        case listFaults = "fault.list"
        case verifyKey = "keys.verify"
        case sendChat = "chat.send"
        case sendFile = "files.send"
        case uploadFile = "files.upload"
        case acceptFile = "files.accept"
        case declineFile = "files.decline"
        case removeFile = "files.remove"
        case listFiles = "files.list"
        case getValue = "values.get"
        case exportValues = "values.export"
        case listValues = "values.list"
        case importValues = "values.import"
        case setValue = "values.set"
        case deleteValue = "values.delete"
        case acquireLock = "lock.acquire"
        case checkLock = "lock.check"
        case releaseLock = "lock.release"
        case listLocks = "lock.list"
        case listConflicts = "values.conflicts"
        case acknowledgeConflict = "values.acknowledge"
        case acknowledgeConflicts = "values.acknowledgeMany"
        case listNotices = "notices.list"
        case answerNotice = "notices.answer"
        case startActivity = "activity.start"
        case startSession = "session.start"
        case joinSession = "session.join"
        case leaveSession = "session.leave"
        case endSession = "session.end"
        case listChannels = "channels.list"
        case openMessages = "messages.open"
        case listMessages = "messages.list"
        case sendMessage = "message.send"
    }
}
