import FoundationEssentials
package import Huddle
package import HuddleMeasurement

/// A request on the control socket: `op` selects the case, and the labels are the other keys.
///
/// Fields of type `JSON` accept any value; the server ignores one that it cannot use.
package enum Request: Codable, Sendable {
    case status, peers, sessions, down
    case subscribe(topic: String, session: String? = nil, key: String? = nil)
    case createRoom(name: String)
    case joinRoom(target: String, at: String? = nil, addresses: [String]? = nil)
    case dialMembers(addresses: [String])
    case openInvite(uses: Int? = nil, seconds: Int? = nil, isForProgram: Bool? = nil)
    case removeMember(member: String)
    case closeRoom
    case closeInvites(slot: Int? = nil)
    case adoptPrimary, leaveRoom, listInvites, listFaults, listNotices
    case setFault(
        cut: [String]?,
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
    case acceptFile(file: String, folder: String? = nil)
    case declineFile(file: String)
    case removeFile(file: String)
    case listFiles(ids: [String]? = nil)
    case getValue(key: String, session: String? = nil, local: Bool? = nil)
    case listValues(session: String?, local: Bool?)
    case importValues(
        values: [ValueInfo],
        session: String? = nil,
        replace: Bool? = nil,
        more: Bool? = nil
    )
    case setValue(
        key: String,
        value: String,
        session: String? = nil,
        ifAbsent: Bool? = nil,
        expect: String? = nil,
        ifRevision: String? = nil,
        encoding: String? = nil
    )
    case deleteValue(
        key: String,
        session: String?,
        ifAbsent: Bool? = nil,
        expect: String?,
        ifRevision: String?
    )
    case listConflicts(session: String?, local: Bool?)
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

    private enum CodingKeys: String, CodingKey {
        case status, peers, sessions, down, subscribe, probe
        case createRoom = "room.create"
        case joinRoom = "room.join"
        case adoptPrimary = "room.adopt"
        case leaveRoom = "room.leave"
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
        case acceptFile = "files.accept"
        case declineFile = "files.decline"
        case removeFile = "files.remove"
        case listFiles = "files.list"
        case getValue = "values.get"
        case listValues = "values.list"
        case importValues = "values.import"
        case setValue = "values.set"
        case deleteValue = "values.delete"
        case listConflicts = "values.conflicts"
        case acknowledgeConflict = "values.acknowledge"
        case listNotices = "notices.list"
        case answerNotice = "notices.answer"
        case startActivity = "activity.start"
        case startSession = "session.start"
        case joinSession = "session.join"
        case leaveSession = "session.leave"
        case endSession = "session.end"
        case openMessages = "messages.open"
        case listMessages = "messages.list"
        case sendMessage = "message.send"
    }

    static func isOperation(_ name: String) -> Bool { CodingKeys(rawValue: name) != nil }

    /// Decodes a line, given its parsed form.
    init(line: [UInt8], json: JSON) throws {
        let op: String = json["op"]?.text ?? ""
        if let request = Self(plainValueRequest: json, op: op) {
            self = request
            return
        }
        guard Self.isOperation(op) else {
            throw ControlFailure.request(
                op.isEmpty ? "the request has no 'op'" : "unknown op '\(op)'"
            )
        }
        do {
            // Codable expects the fields of a case nested under its name.
            let nested: JSON = [op: json]
            self = try JSONDecoder().decode(Self.self, from: Data(nested.description.utf8))
        } catch DecodingError.keyNotFound(let key, _) {
            throw ControlFailure.request("'\(op)' requires '\(key.stringValue)'")
        } catch DecodingError.typeMismatch(let type, let context), DecodingError.valueNotFound(
            let type,
            let context
        )
        {
            let key: String = context.codingPath.dropFirst().first?.stringValue ?? ""
            let isString: Bool = type == String.self && context.codingPath.count == 2
            let other: String =
                key == "plan"
                ? "a probe plan" : type == Int.self ? "a number" : "an array of strings"
            let expected: String =
                type == Bool.self ? "true or false" : isString ? "a string" : other
            throw ControlFailure.request("'\(key)' of '\(op)' must be \(expected)")
        } catch DecodingError.dataCorrupted(let context) {
            let key: String = context.codingPath.last?.stringValue ?? op
            throw ControlFailure.request("'\(key)' of '\(op)' has an invalid value")
        }
        if case .startActivity(let activity, let title, _) = self {
            // Codable hides repeated keys, and the difference between `null` and no payload.
            let payload: JSON? = try JSON(parsing: line, uniqueKeys: true)["payload"]
            self = .startActivity(activity: activity, title: title, payload: payload)
        }
    }

    /// Reads an unconditional read or write of a value, which scripts send at high rates.
    ///
    /// It skips `JSONDecoder`, and returns `nil` for anything that needs its checks.
    private init?(plainValueRequest json: JSON, op: String) {
        guard let key = json["key"]?.text, let members = json.members else { return nil }
        let session: String? = json["session"]?.text
        let common: Int = 2 + (session == nil ? 0 : 1) + (json["id"] == .none ? 0 : 1)
        if op == "values.set", let value = json["value"]?.text, members.count == common + 1 {
            self = .setValue(key: key, value: value, session: session)
        } else if op == "values.get", members.count == common {
            self = .getValue(key: key, session: session)
        } else if op == "values.get", case .bool(let local)? = json["local"],
            members.count == common + 1
        {
            self = .getValue(key: key, session: session, local: local)
        } else {
            return nil
        }
    }
}

extension ControlClient {
    /// Sends a request without waiting for its response.
    package func send(_ request: Request) throws(ControlFailure) -> Pending {
        guard let nested = JSON(encoding: request).members?.first else {
            throw .request("the request cannot be encoded as JSON")
        }
        return try send(nested.key, nested.value.members ?? [])
    }

    /// Sends a request and waits for its response.
    @discardableResult
    package func ask(
        _ request: Request,
        within timeout: Duration = .seconds(15)
    ) throws(ControlFailure) -> ControlReply {
        try answer(to: send(request), within: timeout)
    }
}
