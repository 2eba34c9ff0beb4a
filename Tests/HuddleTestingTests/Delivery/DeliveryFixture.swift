import GroupActivities
import Huddle
import HuddleTesting
import Testing

enum MessagingAPI: CaseIterable {
    case session, messenger
}

/// A session in a room of three.
///
/// The sender and the recipient have joined; the room's leader has not.
@MainActor
struct DeliveryFixture {
    let simulation: Simulation = Simulation(seed: 5)
    let leader: DeliveryClient
    let sender: DeliveryClient
    let recipient: DeliveryClient

    init(_ api: MessagingAPI, senderJoins: Bool = true, leaderJoins: Bool = false) async throws {
        simulation.network.set(delay: .milliseconds(1))
        for name in ["leader", "sender", "recipient"] { _ = try await simulation.participant(name) }
        let hosts: [SimulatedParticipant] = simulation.participants
        try await hosts[2].run { _ = try await Canvas().activate() }
        var clients: [DeliveryClient] = []
        for (host, joins) in zip(hosts, [leaderJoins, senderJoins, true]).reversed() {
            let group: GroupSession<Canvas> = try await host.offeredSession()
            if joins { try await host.run { try await group.session.join() } }
            clients.append(
                DeliveryClient(
                    host,
                    group.session,
                    group: api == .messenger ? group : nil,
                    clock: simulation.clock
                )
            )
        }
        // The recipient joined first, so it has the session's lead.
        (recipient, sender, leader) = (clients[0], clients[1], clients[2])
        await advance(1)
        try #require(await hosts[0].node.room?.view?.leader == hosts[0].node.id)
    }

    func advance(_ seconds: Int) async {
        await simulation.advance(by: .seconds(seconds))
    }

    func setLink(
        _ conditions: String,
        from source: DeliveryClient,
        to target: DeliveryClient
    ) throws {
        simulation.network.set(
            try LinkConditions(parsing: conditions),
            from: source.host,
            to: target.host
        )
    }

    /// Expects that `count` sends succeed and that the recipient reads them once each, in order.
    func expectDelivery(
        of count: Int,
        within seconds: Int = 10,
        at location: SourceLocation = #_sourceLocation
    ) async {
        for _ in 0..<seconds where min(recipient.received.count, sender.succeeded.count) < count {
            await advance(1)
        }
        await advance(1)
        #expect(sender.errors == [:], sourceLocation: location)
        #expect(sender.succeeded.count == count, sourceLocation: location)
        #expect(recipient.numbers == Array(0..<count), sourceLocation: location)
    }
}

extension SimulatedParticipant {
    /// Returns the first session that `Canvas.sessions()` offers to this participant.
    func offeredSession() async throws -> GroupSession<Canvas> {
        try await run(within: .seconds(5)) {
            for await session in Canvas.sessions() { return session }
            throw CancellationError()
        }
    }
}
