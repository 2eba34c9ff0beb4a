import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import Synchronization

/// Mirrors a node's state from its control socket into a feed, and reconnects when the node restarts.
final class NodeMonitor: Sendable {
    private static let interval: TimeInterval = 0.5
    private static let chatLines: Int = 100
    private static let valuesPerSession: Int = 200

    let socket: String
    /// Whether the feed may include addresses, keys, values, faults and local paths.
    let isForOwner: Bool
    let feed: EventFeed = EventFeed()
    private let hasViewers: Atomic<Bool> = Atomic(false)
    private let membership: Mutex<(room: String?, hasLeft: Bool)> = Mutex((nil, false))

    init(socket: String, isForOwner: Bool) { (self.socket, self.isForOwner) = (socket, isForOwner) }

    var isFilmPlaying: Bool { hasViewers.load(ordering: .relaxed) }

    /// Whether the node has left its room since the last call.
    ///
    /// Stopping does not count.
    func takeDeparture() -> Bool { membership.withLock { exchange(&$0.hasLeft, with: false) } }

    func start() {
        onThread { [self] in
            while true {
                try? pollState()
                feed.publish("room", .null)
                Thread.sleep(forTimeInterval: Self.interval)
            }
        }
        onThread { [self] in
            var lines: [JSON] = []
            while true {
                try? followChat(&lines)
                // The guests' next node may be in another room.
                if !isForOwner { lines = [] }
                feed.publish("chat", .array(lines))
                Thread.sleep(forTimeInterval: Self.interval)
            }
        }
    }

    private func pollState() throws(Failure) {
        let client: ControlClient = try ControlClient(path: socket)
        var applied: String??
        let changes: ValueChanges? = isForOwner ? ValueChanges(socket: socket) : nil
        while true {
            let status: Status = try client.ask(.status, within: .seconds(3)).decode()
            membership.withLock {
                // A node that is starting or stopping reports no room either.
                guard status.room?.id != nil || status.leftRoom == $0.room,
                    $0.room != status.room?.id
                else { return }
                $0 = (status.room?.id, $0.hasLeft || $0.room != nil)
            }
            let films: SessionInfo? = status.sessions.first {
                $0.activity == "huddle.\(SharedFilms.sessionName)"
            }
            hasViewers.store(
                films?.participants.contains(where: \.isPresent) == true,
                ordering: .relaxed
            )
            let people: [Person] = Person.all(
                among: (status.room?.members ?? []).filter(\.isPresent)
            )
            let names: [String] = people.map { person in
                let guests: String = person.guests.joined(separator: ", ")
                let noun: String = person.guests.count == 1 ? "guest" : "guests"
                return person.label + (guests.isEmpty ? "" : " with \(noun) \(guests)")
            }
            let name: String? = status.room?.phase == .joined ? status.room?.name : nil
            feed.publish(
                "room",
                ["name": name.map(JSON.string) ?? .null, "people": JSON(encoding: names)]
            )
            let files: FileList? = try? client.ask(.listFiles()).decode()
            feed.publish("files", .array((files?.files ?? []).map(describe)))
            if isForOwner {
                let peers: PeerList? = try? client.ask(.peers).decode()
                feed.publish(
                    "mesh",
                    [
                        "status": JSON(encoding: status),
                        "peers": JSON(encoding: peers?.peers ?? []),
                        "people": JSON(encoding: Person.all(among: status.room?.members ?? [])),
                        "participants": JSON(
                            encoding: status.sessions.map { $0.names(among: people) }
                        ),
                    ]
                )
                if exchange(&applied, with: .some(status.room?.applied))
                    != .some(status.room?.applied)
                {
                    publishValues(of: status.sessions, client)
                }
            }
            guard let changes else {
                Thread.sleep(forTimeInterval: Self.interval)
                continue
            }
            changes.follow(for: .seconds(Self.interval)) {
                publishValues(of: status.sessions, client)
            }
        }
    }

    private func describe(_ file: FileInfo) -> JSON {
        .record([
            "id": .string(file.id), "name": .string(file.name),
            "from": .string(file.label ?? file.from),
            "bytes": .count(file.bytes), "bytesDone": .count(file.bytesDone),
            "isFolder": .bool(file.files != nil), "state": .string(file.state.rawValue),
            "isReady": .bool(!isForOwner || file.state == .complete),
            "failure": isForOwner ? file.failure.map(JSON.string) : nil,
        ])
    }

    private func publishValues(of sessions: [SessionInfo], _ client: ControlClient) {
        var values: [JSON] = []
        for session in sessions {
            let list: ValueList? = try? client.ask(
                .listValues(session: session.id, local: true, limit: Self.valuesPerSession)
            )
            .decode()
            values += (list?.values ?? []).map {
                let text: String = $0.value ?? ""
                return [
                    "activity": .string(session.activity), "key": .string($0.key),
                    "value": .string(text.count > 200 ? text.prefix(200) + "…" : text),
                ]
            }
        }
        let list: ConflictList? = try? client.ask(.listConflicts(session: nil, local: true))
            .decode()
        feed.publish("values", .array(values))
        feed.publish("conflicts", JSON(encoding: list?.conflicts ?? []))
    }

    private func followChat(_ lines: inout [JSON]) throws(Failure) {
        let (client, wantsHistory): (ControlClient, Bool) = (
            try ControlClient(path: socket), lines.isEmpty
        )
        try client.ask(.subscribe(topic: "chat"))
        while true {
            guard let reply = try client.nextEvent(within: .seconds(60)) else { continue }
            let event: ChatEvent = try reply.decode()
            // A person's programs come and go without that being news.
            guard wantsHistory || event.isHistory != true,
                event.isProgram != true || event.text != nil
            else { continue }
            let line: JSON = [
                "id": .string(randomToken()), "kind": .string(reply.header.event ?? ""),
                "from": .string(event.label ?? event.from),
                "text": .string(
                    String(decoding: (event.text ?? "").utf8.prefix(8192), as: UTF8.self)
                ),
            ]
            lines = lines.suffix(Self.chatLines - 1) + [line]
            feed.publish("chat", .array(lines))
        }
    }
}
