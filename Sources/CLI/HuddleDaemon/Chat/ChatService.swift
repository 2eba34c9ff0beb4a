package import Huddle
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
    private var session: Session?
    /// The browser guests that this node has published.
    private var ownGuests: [String] = []

    init(node: Node, names: NameService, events: EventBus, tasks: BackgroundTasks) {
        (self.node, self.names, self.events, self.tasks) = (node, names, events, tasks)
        loop = node.loop
    }

    // MARK: Sending

    func send(
        _ text: String,
        guest: String?,
        for client: Client,
        since arrival: Instant
    ) async throws -> ChatReceipt {
        try ChatReceipt.checkLength(of: text)
        let session: Session = try await client.holding(.room) {
            // In a running chat the time in the queue counts, so that a batch of lines waits only once.
            let waited: Duration = self.session == nil ? .zero : loop.now - arrival
            let session: Session = try await enter()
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
        await record(ChatEvent(from: author, text: text, isLocal: true))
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
        func named(_ list: [Participant]) -> [String] { list.map { $0.node.displayName($0.name) } }
        return ChatReceipt(
            delivered: named(others.filter { !missed.contains($0.participantID) }),
            missed: named(others.filter { missed.contains($0.participantID) })
                + outside.map { $0.node.displayName($0.name) }
        )
    }

    /// Waits until every present member takes part, for at most `timeout`: they enter by themselves.
    private func waitForListeners(_ session: Session, for timeout: Duration) async {
        let deadline: Instant = loop.now + timeout
        while loop.now < deadline, !Task.isCancelled {
            let listeners = Set(await session.participants.map(\.node))
            let present = await node.members.filter(\.isPresent).map(\.node)
            guard !present.allSatisfy(listeners.contains) else { return }
            await node.sleep(for: .milliseconds(50))
        }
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
        guard session == nil, let room = await node.room else { return }
        for running in await room.sessions
        where await node.activity(of: running.id) == "huddle.\(ChatRoom.name)" {
            // After a failure, the next update of the room tries again.
            _ = try? await enter()
        }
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
