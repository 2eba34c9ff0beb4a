import Huddle
package import HuddleClient
import MeshCrypto
import MeshNet
import MeshWire

/// Where a room's chat takes place.
package enum ChatRoom {
    /// The name of the standing session.
    package static let name: String = "chat"
    package static let channel: String = "text"
}

extension ChatReceipt {
    /// Throws if `text` is too long for a chat message.
    package static func checkLength(of text: String) throws(ControlFailure) {
        guard text.utf8.count > 8192 else { return }
        throw ControlFailure("tooLarge", "a chat message must be at most 8192 bytes", exit: 2)
    }
}

/// Takes part in the room's chat, and keeps its newest lines for clients that come later.
actor ChatService: LoopActor {
    private static let historyLimit: Int = 200

    nonisolated let loop: EventLoop
    private(set) var history: [ChatEvent] = []

    private let node: Node
    private let names: NameService
    private let events: EventBus
    private let tasks: BackgroundTasks
    private let outbox: ChatOutbox
    private var session: Session?
    private var isEntering: Bool = false
    /// The browser guests that this node has published.
    private var ownGuests: [String] = []

    init(node: Node, names: NameService, events: EventBus, tasks: BackgroundTasks) {
        (self.node, self.names, self.events, self.tasks) = (node, names, events, tasks)
        (loop, outbox) = (node.loop, ChatOutbox(node: node))
    }

    // MARK: Sending

    /// Sends a line to the members that the room has now; each is named as delivered or missed.
    func send(_ text: String, guest: String?, for client: Client) async throws -> ChatReceipt {
        try ChatReceipt.checkLength(of: text)
        let session: Session = try await client.holding(.room) { try await enter() }
        var seen: Set<NodeID> = [node.id]
        let members: [Member] = await node.read(\.stay.members.all).filter {
            seen.insert($0.node).inserted
        }
        let line: ChatLine = ChatLine(text: text, guest: guest)
        let author: String = line.author(sentBy: node.configuration.displayName)
        await record(ChatEvent(from: author, text: text, isLocal: true))
        let outcomes: [NodeID: Bool] = await outbox.send(
            line.payload,
            to: members.map(\.node),
            in: session
        )
        let directory: MemberDirectory = await names.directory()
        func named(_ isDelivered: Bool) -> [String] {
            members.filter { outcomes[$0.node] == isDelivered }.map { directory.name(of: $0.node) }
        }
        return ChatReceipt(delivered: named(true), missed: named(false))
    }

    // MARK: Guests

    func setGuests(_ names: [String]) async throws {
        let session: Session = try await enter()
        guard names != ownGuests else { return }
        try await GuestList(in: session).publish(names)
        let old: [String] = exchange(&ownGuests, with: names)
        GuestList.compare(old, names, via: node.configuration.displayName, announceGuest)
    }

    /// The browser guests that a member acts for.
    func guests(of member: Member) async -> [String] {
        member.isLocal ? ownGuests : await session.map(GuestList.init)?.names(at: member.node) ?? []
    }

    private func announceGuest(_ name: String, hasJoined: Bool) {
        events.assumeIsolated {
            $0.publish(hasJoined ? .joined : .left, ChatEvent(from: name), on: .chat)
        }
    }

    // MARK: The session

    /// Takes part in the room's chat, which is started if it is not there.
    func enter() async throws -> Session {
        if let session, await session.localParticipant != nil { return session }
        let joined: Session = try await node.requireRoom().standingSession(ChatRoom.name)
        guard session == nil else { return joined }
        session = joined
        let messages: MailboxSequence<Message> = await joined.messages(on: ChatRoom.channel)
        let changes: MailboxSequence<ParticipantChange> = await joined.participantChanges()
        await tasks.run { await self.receive(messages) }
        await tasks.run { await self.announce(changes) }
        await tasks.run { await self.followGuests(in: joined) }
        return joined
    }

    /// Everybody in the room hears the chat, once somebody has begun one.
    func enterIfStarted() async {
        guard session?.isJoined != true, !isEntering, let room = await node.room else { return }
        for running in await room.sessions
        where await node.read({ $0.stay.summary.activity(of: running.id) })
            == "huddle.\(ChatRoom.name)"
        {
            isEntering = true
            await tasks.run { await self.finishEntering() }
        }
    }

    /// After a failure, the next update of the room tries again.
    private func finishEntering() async {
        _ = try? await enter()
        isEntering = false
    }

    /// What was said in a room stays there.
    func forgetRoom() { (session, history, ownGuests) = (nil, [], []) }

    // MARK: Receiving

    private func followGuests(in session: Session) async {
        await GuestList(in: session).follow(announceGuest)
    }

    private func receive(_ messages: MailboxSequence<Message>) async {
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
            await record(line)
        }
        // The session is over; the next line starts a new one.
        (session, ownGuests) = (nil, [])
    }

    private func announce(_ changes: MailboxSequence<ParticipantChange>) async {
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
        await events.publish(kind, event(from: participant), on: .chat)
    }

    private func event(from who: Participant) async -> ChatEvent {
        let directory: MemberDirectory = await names.directory()
        return ChatEvent(
            from: who.node.displayName(who.name),
            fingerprint: who.node.fingerprint,
            label: directory.label(of: who.node),
            isProgram: directory.person(of: who.node) == who.node ? nil : true
        )
    }

    private func record(_ line: ChatEvent) async {
        var kept: ChatEvent = line
        kept.isHistory = true
        history = history.suffix(Self.historyLimit - 1) + [kept]
        await events.publish(.chat, line, on: .chat)
    }
}
