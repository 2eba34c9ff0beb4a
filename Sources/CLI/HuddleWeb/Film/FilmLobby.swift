package import Huddle
import MeshWire

/// The session of a lasting room in which its members find the room of the film that they watch.
///
/// A film has a room of its own, so that its guests see nothing else. A member asks a viewer for a link,
/// which admits only that member. The viewer who came first creates the room.
package struct FilmLobby: Sendable {
    private static let requestChannel: String = "link requests"
    private static let linkChannel: String = "links"
    private static let linkLifetime: Duration = .seconds(60)
    /// The time that one viewer gets to answer, and the time for all attempts.
    private static let answerTimeout: Duration = .seconds(3)
    private static let entryTimeout: Duration = .seconds(30)

    private let room: Room
    private let session: Session

    package init(in room: Room) async throws(HuddleError) {
        self.room = room
        session = try await room.standingSession(SharedFilms.sessionName)
    }

    /// Takes a node into the film's room; returns `nil` if no viewer was here before this one.
    package func enter(with node: Node) async throws(HuddleError) -> Room? {
        let links: MailboxSequence<Message> = await session.messages(on: Self.linkChannel)
        let deadline: ContinuousClock.Instant = .now + Self.entryTimeout
        var reason: String = "they do not answer"
        var attempt: Int = 0
        while .now < deadline, !Task.isCancelled {
            let viewers: [Participant] = await earlierViewers
            guard !viewers.isEmpty else { return nil }
            let viewer: Participant = viewers[attempt % viewers.count]
            attempt += 1
            guard let link = await requestLink(from: viewer, links) else { continue }
            do {
                return try await node.join(Invitation(link))
            } catch {
                reason = "\(error)"
            }
        }
        throw HuddleError(
            .timedOut,
            "cannot join the members who are watching: \(reason)",
            hint: "run 'huddle doctor' here and on their machines"
        )
    }

    /// Invites the members that ask into the film's room, until the task is cancelled.
    package func admitMembers(to film: Room) async {
        var lobby: FilmLobby? = self
        repeat {
            await lobby?.answerRequests(for: film)
            // The others end the session if its only viewer is out of reach for long.
            lobby = Task.isCancelled ? nil : try? await FilmLobby(in: room)
        } while (try? await Task.sleep(for: .milliseconds(250))) != nil
    }

    func leave() async { try? await session.leave() }

    /// The present viewers that joined before this node; a node that acts for browsers is no viewer.
    private var earlierViewers: [Participant] {
        get async {
            await session.participants.prefix { $0.node != session.node.id }
                .filter { $0.isPresent && $0.profile.device != .server }
        }
    }

    /// Returns when the session ends.
    private func answerRequests(for film: Room) async {
        for await request in await session.messages(on: Self.requestChannel) {
            guard let invite = try? await film.invite(lifetime: Self.linkLifetime) else { continue }
            await send(Array(invite.link.utf8), on: Self.linkChannel, to: request.from)
        }
    }

    private func requestLink(
        from viewer: Participant,
        _ links: MailboxSequence<Message>
    ) async -> String? {
        await send([], on: Self.requestChannel, to: viewer.participantID)
        let deadline: ContinuousClock.Instant = .now + Self.answerTimeout
        while .now < deadline, (try? await Task.sleep(for: .milliseconds(20))) != nil {
            if let link = links.drain().last {
                return String(decoding: link.payload, as: UTF8.self)
            }
        }
        return nil
    }

    /// A message that fails is not repeated, because the member then asks again.
    private func send(_ payload: [UInt8], on channel: String, to recipient: ParticipantID) async {
        try? await session.send(
            payload,
            on: channel,
            to: .only([recipient]),
            confirm: .accepted,
            deadline: Self.answerTimeout
        )
    }
}
