import Huddle
package import HuddleClient
import HuddleMeasurement

/// The operations of the control socket, and the fields of each.
package enum RequestTable {
    /// The most messages in one request.
    static let batchLimit: Int = 4096

    /// Decodes a request from its line, the parsed form of that, and the payloads that followed it.
    package static func decode(
        _ json: JSON,
        line: [UInt8],
        payloads: [[UInt8]]
    ) throws(ControlFailure) -> ClientRequest {
        var fields: RequestFields = RequestFields(json)
        guard var body = read(&fields, payloads: payloads) else {
            let name: String = fields.operation
            throw .request(name.isEmpty ? "the request has no 'op'" : "unknown op '\(name)'")
        }
        try fields.finish()
        if case .other(.startActivity(let activity, let title, _)) = body {
            // An activity must not repeat a key, and its payload may be `null`.
            guard let strict = try? JSON(parsing: line, uniqueKeys: true) else {
                throw .repeatedKey
            }
            body = .other(
                .startActivity(activity: activity, title: title, payload: strict["payload"])
            )
        }
        return request(body, id: json["id"], line: line, payloads: payloads)
    }

    static func request(
        _ body: ClientRequest.Body,
        id: JSON?,
        line: [UInt8],
        payloads: [[UInt8]]
    ) -> ClientRequest {
        ClientRequest(
            body,
            tag: RequestTag(id: id),
            byteCount: payloads.reduce(line.count) { $0 + $1.count + 64 }
        )
    }

    /// Returns the sizes of the payloads that follow a request, even if it is otherwise invalid.
    static func payloadLengths(in json: JSON) throws(ControlFailure) -> [Int] {
        guard let field = json["length"], Request.Operation(rawValue: json["op"]?.text ?? "") == nil
        else { return [] }
        let items: [JSON] = field.elements ?? [field]
        let lengths: [Int] = items.compactMap(\.whole).filter { $0 >= 0 }.map { Int($0) }
        guard lengths.count == items.count, lengths.count <= batchLimit else {
            throw .request(
                "'length' must be a number of bytes, or an array of up to \(batchLimit) of them"
            )
        }
        try checkTotal(of: lengths)
        return lengths
    }

    static func checkTotal(of lengths: [Int]) throws(ControlFailure) {
        let limit: Int = Publication.byteLimit
        guard lengths.reduce(0, { $0 + min($1, limit + 1) }) <= limit else {
            let message: String = "a request may carry at most \(limit) bytes of messages"
            throw ControlFailure("tooLarge", message, exit: 2)
        }
    }

    /// Reads every field of an operation; returns `nil` if there is no such operation.
    static func read(_ fields: inout RequestFields, payloads: [[UInt8]]) -> ClientRequest.Body? {
        switch fields.operation {
        case "messages.publish": return .message(.publish(fields.publish(payloads)))
        case "messages.post": return .message(.publish(fields.post(payloads)))
        case "messages.call": return .message(.publish(fields.call(payloads)))
        case "messages.reply": return .message(.publish(fields.reply(payloads)))
        case "messages.subscribe": return .message(.subscription(.open(fields.source())))
        case "messages.ack":
            return .message(
                .subscription(
                    .acknowledge(fields.count("subscription"), count: fields.count("count"))
                )
            )
        case "messages.drain": return .message(.subscription(.drain(fields.count("subscription"))))
        case "messages.unsubscribe":
            return .message(.subscription(.close(fields.count("subscription"))))
        default:
            return Request.Operation(rawValue: fields.operation).map { .other(read($0, &fields)) }
        }
    }

    private static func positive(_ json: JSON) -> Int? {
        json.whole.flatMap { $0 > 0 ? Int($0) : nil }
    }

    private static func seenConflict(_ json: JSON) -> SeenConflict? {
        guard let session = json["session"]?.text, let about = json["about"]?.text,
            let key = json["key"]?.text,
            let count = json["lostCount"].flatMap(positive)
        else { return nil }
        return SeenConflict(session: session, about: about, key: key, lostCount: count)
    }

    private static func read(
        _ operation: Request.Operation,
        _ fields: inout RequestFields
    ) -> Request {
        switch operation {
        case .status: .status
        case .peers: .peers
        case .sessions: .sessions
        case .down: .down
        case .subscribe:
            .subscribe(
                topic: fields.required("topic"),
                session: fields.text("session"),
                key: fields.text("key"),
                prefix: fields.text("prefix"),
                initial: fields.flag("initial")
            )

        case .createRoom: .createRoom(name: fields.required("name"))
        case .listKeptRooms: .listKeptRooms
        case .recoverRoom: .recoverRoom(room: fields.required("room"))
        case .joinRoom:
            .joinRoom(
                target: fields.required("target"),
                at: fields.text("at"),
                addresses: fields.texts("addresses")
            )
        case .dialMembers:
            .dialMembers(addresses: fields.require(fields.texts("addresses"), or: []))
        case .adoptPrimary: .adoptPrimary
        case .policy:
            .policy(
                policy: fields.text("policy"),
                survivorMilliseconds: fields.number("survivorMilliseconds")
            )
        case .leaveRoom: .leaveRoom
        case .removeMember: .removeMember(member: fields.required("member"))
        case .closeRoom: .closeRoom
        case .verifyKey: .verifyKey(fingerprint: fields.required("fingerprint"))

        case .openInvite:
            .openInvite(
                uses: fields.number("uses"),
                seconds: fields.number("seconds"),
                isForProgram: fields.flag("isForProgram"),
                temporary: fields.flag("temporary")
            )
        case .listInvites: .listInvites
        case .closeInvites: .closeInvites(slot: fields.number("slot"))

        case .setFault:
            .setFault(
                partition: fields.texts("partition"),
                to: fields.texts("to"),
                conditions: fields.text("conditions"),
                direction: fields.text("direction"),
                duration: fields.text("duration")
            )
        case .removeFault: .removeFault(number: fields.require(fields.number("number"), or: 0))
        case .clearFaults: .clearFaults(cutsOnly: fields.flag("cutsOnly"))
        case .listFaults: .listFaults
        case .probe:
            .probe(
                plan: fields.require(
                    fields.value("plan", "a probe plan", plan),
                    or: ProbePlan(peer: "")
                )
            )

        case .sendChat: .sendChat(text: fields.required("text"), guest: fields.text("guest"))
        case .listNotices: .listNotices
        case .answerNotice:
            .answerNotice(number: fields.any("number"), isAccepted: fields.flag("isAccepted"))

        case .sendFile:
            .sendFile(
                path: fields.required("path"),
                more: fields.texts("more"),
                to: fields.texts("to"),
                guest: fields.text("guest")
            )
        case .uploadFile:
            .uploadFile(
                name: fields.required("name"),
                data: fields.required("data"),
                attributes: fields.text("attributes"),
                more: fields.flag("more")
            )
        case .acceptFile: .acceptFile(file: fields.required("file"), folder: fields.text("folder"))
        case .declineFile: .declineFile(file: fields.required("file"))
        case .removeFile: .removeFile(file: fields.required("file"))
        case .listFiles: .listFiles(ids: fields.texts("ids"))

        case .getValue:
            .getValue(
                key: fields.required("key"),
                session: fields.text("session"),
                local: fields.flag("local")
            )
        case .exportValues: .exportValues(local: fields.flag("local"))
        case .listValues:
            .listValues(
                session: fields.text("session"),
                local: fields.flag("local"),
                prefix: fields.text("prefix"),
                limit: fields.value("limit", "a whole number from 1", positive)
            )
        case .importValues:
            .importValues(
                values: fields.require(
                    fields.list(
                        "values",
                        "an array of objects with only 'key', 'value', 'encoding' and 'revision'",
                        entry
                    ),
                    or: []
                ),
                session: fields.text("session"),
                replace: fields.flag("replace"),
                more: fields.flag("more"),
                mergeable: fields.flag("mergeable"),
                fence: fields.text("fence")
            )
        case .setValue:
            .setValue(
                key: fields.required("key"),
                value: fields.required("value"),
                session: fields.text("session"),
                ifAbsent: fields.flag("ifAbsent"),
                expect: fields.condition("expect"),
                ifRevision: fields.condition("ifRevision"),
                encoding: fields.text("encoding"),
                ephemeral: fields.flag("ephemeral"),
                mergeable: fields.flag("mergeable"),
                fence: fields.text("fence")
            )
        case .deleteValue:
            .deleteValue(
                key: fields.required("key"),
                session: fields.text("session"),
                ifAbsent: fields.flag("ifAbsent"),
                expect: fields.condition("expect"),
                ifRevision: fields.condition("ifRevision"),
                mergeable: fields.flag("mergeable"),
                fence: fields.text("fence")
            )
        case .acquireLock:
            .acquireLock(
                name: fields.required("name"),
                session: fields.text("session"),
                timeoutMilliseconds: fields.number("timeoutMilliseconds")
            )
        case .checkLock: .checkLock(lock: fields.count("lock"), confirm: fields.flag("confirm"))
        case .releaseLock: .releaseLock(lock: fields.count("lock"))
        case .listLocks: .listLocks
        case .listChannels: .listChannels
        case .listConflicts:
            .listConflicts(
                session: fields.text("session"),
                local: fields.flag("local"),
                after: fields.text("after"),
                limit: fields.value("limit", "a whole number from 1", positive)
            )
        case .acknowledgeConflicts:
            .acknowledgeConflicts(
                conflicts: fields.require(
                    fields.list(
                        "conflicts",
                        "an array of objects with 'session', 'about', 'key' and 'lostCount'",
                        seenConflict
                    ),
                    or: []
                )
            )
        case .acknowledgeConflict:
            .acknowledgeConflict(
                key: fields.text("key"),
                about: fields.text("about"),
                session: fields.text("session"),
                local: fields.flag("local")
            )

        case .startActivity:
            .startActivity(
                activity: fields.required("activity"),
                title: fields.text("title"),
                payload: fields.any("payload")
            )
        case .startSession: .startSession(activity: fields.required("activity"))
        case .joinSession: .joinSession(session: fields.required("session"))
        case .leaveSession: .leaveSession(session: fields.required("session"))
        case .endSession: .endSession(session: fields.required("session"))

        case .openMessages:
            .openMessages(
                session: fields.required("session"),
                channel: fields.text("channel"),
                lane: fields.any("lane")
            )
        case .listMessages:
            .listMessages(
                session: fields.required("session"),
                channel: fields.text("channel"),
                lane: fields.any("lane")
            )
        case .sendMessage:
            .sendMessage(
                session: fields.required("session"),
                channel: fields.text("channel"),
                lane: fields.any("lane"),
                text: fields.required("text"),
                bytes: fields.any("bytes"),
                key: fields.any("key"),
                latest: fields.flag("latest")
            )
        }
    }

    private static func entry(_ json: JSON) -> ValueInfo? {
        var fields: RequestFields = RequestFields(json)
        let entry: ValueInfo = ValueInfo(
            importing: fields.required("key"),
            value: fields.text("value"),
            encoding: fields.text("encoding")
        )
        // The values of an export or a list can be imported as they are.
        _ = fields.text("revision")
        return (try? fields.finish()).map { _ in entry }
    }

    private static func plan(_ json: JSON) -> ProbePlan? {
        var fields: RequestFields = RequestFields(json)
        var plan: ProbePlan = ProbePlan(peer: fields.required("peer"))
        plan.count = fields.require(fields.number("count"), or: 0)
        plan.size = fields.require(fields.number("size"), or: 0)
        plan.intervalMilliseconds = fields.require(
            fields.value("intervalMilliseconds", "", \.double),
            or: 0
        )
        plan.lane = fields.require(
            fields.value("lane", "") { $0.text.flatMap(ProbePlan.Lane.init) },
            or: .fast
        )
        plan.load = fields.value("load", "") { $0.text.flatMap(ProbePlan.Load.init) }
        return (try? fields.finish()).map { _ in plan }
    }
}
