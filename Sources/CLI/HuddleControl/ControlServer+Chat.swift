package import Huddle
import MeshCrypto
import MeshNet
import MeshWire

/// The chat of a node: the newest lines, and whether the node takes part.
package struct ChatRoom {
    /// The name of the standing session.
    package static let name = "chat"
    package static let channel: String = "text"
    /// Lines kept for those who look later.
    static let kept = 200

    var session: Session?
    /// Whether an attempt to take part is under way.
    var isEntering = false
    var history: [ChatEvent] = []
    /// The browser guests that this node has published.
    var guests: [String] = []

    mutating func keep(_ line: ChatEvent) {
        var line: ChatEvent = line
        line.isHistory = true
        history.append(line)
        if history.count > Self.kept { history.removeFirst(history.count - Self.kept) }
    }
}

extension ChatReceipt {
    /// Throws if `text` is too long for a chat message.
    package static func checkLength(of text: String) throws(ControlFailure) {
        guard text.utf8.count > 8192 else { return }
        throw ControlFailure("tooLarge", "a chat message must be at most 8192 bytes", exit: 2)
    }
}

extension ControlServer {
    // MARK: Chat

    func sendChat(
        _ text: String,
        guest: String?,
        on connection: Int,
        receivedAt arrival: Instant
    ) async throws -> ChatReceipt {
        try ChatReceipt.checkLength(of: text)
        let session: Session = try await holding(.room, on: connection) {
            // In a running chat the time in the queue counts, so that a batch of lines waits only once.
            let waited: Duration = chat.session == nil ? .zero : loop.now - arrival
            let session: Session = try await enterChat()
            await waitForListeners(session, for: .seconds(2) - waited)
            return session
        }
        let own = await session.localParticipant
        let others = await session.participants.filter { $0.id != own?.id }
        // A member that is away had no chance to enter the chat. One that is present and stays out is a
        // program without a chat, such as a game.
        let listeners: Set<NodeID> = Set(others.map(\.node))
        let outside: [Member] = await node.members.filter {
            !$0.isPresent && !$0.isLocal && !listeners.contains($0.node)
        }
        let line: ChatLine = ChatLine(text: text, guest: guest)
        let author: String = line.author(sentBy: node.configuration.displayName)
        record(ChatEvent(from: author, text: text, isLocal: true))
        // Who is away seldom comes back while somebody waits for the prompt.
        let present: [NodeID] = await node.members.filter(\.isPresent).map(\.node)
        let areAllPresent: Bool = others.allSatisfy { $0.isPresent && present.contains($0.node) }
        let deadline: Duration = areAllPresent ? .seconds(30) : .seconds(5)
        var missed: Set<ParticipantID> = []
        do {
            try await session.send(line.payload, on: ChatRoom.channel, deadline: deadline)
        } catch {
            switch error {
            case .notDelivered(let failures): missed = Set(failures.keys)
            case .deadlineExceeded(let undelivered): missed = undelivered
            default: throw error
            }
        }
        func named(_ list: [Participant]) -> [String] { list.map { shown($0.name, $0.node) } }
        return ChatReceipt(
            delivered: named(others.filter { !missed.contains($0.participantID) }),
            missed: named(others.filter { missed.contains($0.participantID) })
                + outside.map { shown($0.name, $0.node) }
        )
    }

    /// Shows the members which browser guests this node acts for.
    package func setGuests(_ names: [String]) async throws {
        let session: Session = try await enterChat()
        guard names != chat.guests else { return }
        try await GuestList(in: session).publish(names)
        let old: [String] = exchange(&chat.guests, with: names)
        GuestList.compare(old, names, via: node.configuration.displayName, announceGuest)
    }

    private func announceGuest(_ name: String, hasJoined: Bool) {
        publish("chat", hasJoined ? .joined : .left, ChatEvent(from: name))
    }

    /// Waits until every present member takes part, for at most `timeout`: they enter by themselves.
    private func waitForListeners(_ session: Session, for timeout: Duration) async {
        let deadline: Instant = loop.now + timeout
        while loop.now < deadline, !Task.isCancelled {
            let listeners = Set(await session.participants.map(\.node))
            let present = await node.members.filter(\.isPresent).map(\.node)
            guard !present.allSatisfy(listeners.contains) else { return }
            // Cancelled means that nobody waits for this any more; the message goes out all the same.
            try? await Task.sleep(for: .milliseconds(50))
        }
    }

    /// Takes part in the room's chat, which is started if it is not there.
    func enterChat() async throws -> Session {
        if let session = chat.session, await session.localParticipant != nil { return session }
        let room = try await requireRoom()
        let session = try await room.standingSession(ChatRoom.name)
        guard chat.session == nil else { return session }
        chat.session = session
        let messages = await session.messages(on: ChatRoom.channel)
        let changes = await session.participantChanges()
        watch { await $0.hear(messages) }
        watch { await $0.hear(changes) }
        watch { await $0.followGuests(in: session) }
        return session
    }

    private func followGuests(in session: Session) async {
        await GuestList(in: session).follow(announceGuest)
    }

    private func hear(_ messages: MailboxSequence<Message>) async {
        for await message in messages {
            var line: ChatEvent = await event(from: message.sender)
            let content: ChatLine = ChatLine(payload: message.payload[...])
            (line.text, line.isLocal) = (content.text, false)
            if content.guest != nil {
                let directory: MemberDirectory = await names.directory()
                let host: NodeID = directory.person(of: message.sender.node)
                line.from = content.author(sentBy: directory.name(of: host))
                line.label = directory.label(of: host).map(content.author)
            }
            record(line)
        }
        // The session is over; the next line starts a new one.
        (chat.session, chat.guests) = (nil, [])
    }

    private func hear(_ changes: MailboxSequence<ParticipantChange>) async {
        for await change in changes {
            switch change {
            case .joined(let participant): await announce(.joined, participant)
            case .away(let participant): await announce(.away, participant)
            case .returned(let participant): await announce(.returned, participant)
            case .left(let participant): await announce(.left, participant)
            case .lead, .profile: break
            }
        }
    }

    private func announce(_ kind: EventKind, _ participant: Participant) async {
        guard participant.node != node.id else { return }
        publish("chat", kind, await event(from: participant))
    }

    private func event(from who: Participant) async -> ChatEvent {
        let directory: MemberDirectory = await names.directory()
        return ChatEvent(
            from: shown(who.name, who.node),
            fingerprint: who.node.fingerprint,
            label: directory.label(of: who.node),
            isProgram: directory.person(of: who.node) == who.node ? nil : true
        )
    }

    private func record(_ line: ChatEvent) {
        chat.keep(line)
        publish("chat", .chat, line)
    }

    // MARK: The room

    /// Follows the node's room: into the chat when there is one, and news to whoever listens.
    func followRoom() async {
        let updates = await node.updates()
        for await update in updates {
            switch update {
            case .inviteUsed(let slot, let guest):
                invites.noteUsed(slot)
                watch { server in
                    // A guest's name follows its admission.
                    for _ in 0..<40 where await server.node.name(of: guest).isEmpty {
                        try? await Task.sleep(for: .milliseconds(50))
                    }
                    let name: String = server.shown(await server.node.name(of: guest), guest)
                    server.publish("invites", .inviteUsed, InviteEvent(slot: slot, name: name))
                }
            case .inviteBurned(let slot, let reason): announceEnd(ofInvite: slot, reason)
            case .view(let view): await publishView(view)
            case .merged(let summary):
                let event = MergeEvent(
                    applied: summary.applied,
                    joined: summary.joined,
                    superseded: summary.superseded,
                    conflicting: summary.conflicting,
                    duplicate: summary.duplicate,
                    isComplete: summary.isComplete
                )
                publish("room", .merged, event)
            case .conflictFound(let conflict): publish("room", .conflict, await describe(conflict))
            case .conflictSettled(let session, let subject, let key):
                publish("room", .settled, describe(session, subject, key))
            case .left:
                // What was said there stays there.
                chat = ChatRoom()
                notices.removeAll()
                await announceDeparture(isReplaced: isReplacingRoom)
            default: break
            }
            await followChat()
        }
    }

    /// Everybody in the room hears the chat, once somebody has begun one.
    private func followChat() async {
        guard chat.session == nil, !chat.isEntering, let room = await node.room else { return }
        for session in await room.sessions
        where await node.activity(of: session.id) == "huddle.\(ChatRoom.name)" {
            chat.isEntering = true
            // Not now is not never: the next update tries again.
            _ = try? await enterChat()
            chat.isEntering = false
        }
    }

    private func publishView(_ view: RoomView) async {
        var event = ViewEvent(
            epoch: view.epoch.description,
            size: view.members.count,
            isUsable: view.isUsable
        )
        if let leader = view.leader { event.leader = await names.directory().name(of: leader) }
        publish("room", .view, event)
    }
}
