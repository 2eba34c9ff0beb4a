import Huddle

/// A room whose members all read the session "all", and whose founder echoes the session "pair".
struct EchoRoom {
    let folder: String
    let nodes: Int

    func run() async throws {
        let founder: Node = try await Node.start("n0", in: folder) { $0.tolerateSlowPeers() }
        let room: Room = try await founder.createRoom(named: "counts")
        let link: String = try await room.invite(uses: nodes).link
        let pair: Session = try await room.start("pair")
        var sessions: [Session] = [try await room.start("all", capacity: 64)]
        for index in 1..<nodes {
            let node: Node = try await Node.start("n\(index)", in: folder) {
                $0.tolerateSlowPeers()
            }
            sessions.append(try await node.join(Invitation(link)).joinSession("all"))
        }
        for session in sessions {
            let messages: MailboxSequence<Message> = await session.messages()
            Task(executorPreference: session.node.executor) { for await _ in messages {} }
        }
        let messages: MailboxSequence<Message> = await pair.messages()
        report(link)
        try await Task(executorPreference: founder.executor) {
            for await message in messages {
                try await pair.send(message.payload, confirm: .accepted)
            }
        }.value
    }
}
