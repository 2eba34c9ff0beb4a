import Huddle
import MeshWire

@testable import HuddleTesting

/// Four programs that call the API at random, and whose calls are cancelled at random points.
@MainActor
final class APIWorkload {
    private let simulation: Simulation
    private let model: APIModel
    private var random: SeededGenerator
    private let mayPartition: Bool
    private var users: [APIUser] = []
    private var rooms = 0

    init(seed: UInt64, model: APIModel) {
        mayPartition = seed.isMultiple(of: 2)
        simulation = Simulation(seed: seed)
        random = SeededGenerator(seed: seed)
        self.model = model
    }

    func run() async throws {
        for name in ["A", "B", "C", "D"] {
            let host = try await simulation.participant(name)
            let user = APIUser(
                host,
                model: model,
                clock: simulation.clock,
                mayPartition: mayPartition
            )
            users.append(user)
            try await host.run {
                if let room = await host.node.room { await user.settle(in: room) }
            }
        }
        try impairLinks()
        for _ in 0..<80 {
            try await step()
            await simulation.advance(by: .milliseconds(draw(0...120)))
        }
        simulation.network.heal()
        simulation.network.set(delay: .milliseconds(2))
        await advance { !users.contains(where: \.isMoving) }
        await simulation.advance(by: .seconds(5))
        try await releaseGuest()
        try await stopAll()
        await advance { model.pending.isEmpty }
        model.finish()
    }

    private func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    private func pick<Item>(_ items: [Item]) -> Item? { items.randomElement(using: &random) }

    private func advance(until isDone: () -> Bool) async {
        for _ in 0..<180 where !isDone() { await simulation.advance(by: .milliseconds(500)) }
    }

    private func impairLinks() throws {
        let loss = pick([0, 2, 10]) ?? 0
        for from in simulation.participants {
            for to in simulation.participants where to !== from {
                let text = "delay \(pick([1, 2, 5, 40]) ?? 1)ms loss \(loss)%"
                simulation.network.set(try LinkConditions(parsing: text), from: from, to: to)
            }
        }
    }

    /// Starts a call; half of all calls are cancelled, before they begin or within 150 ms.
    private func start(
        _ name: String,
        as user: APIUser,
        _ body: @escaping @MainActor () async -> Void
    ) async throws {
        let delay: Int? = draw(0...1) == 0 ? nil : pick([0, 1, 3, 10, draw(10...150)])
        try await user.host.run { @MainActor [clock = simulation.clock] in
            let task = user.spawn(name, body)
            guard let delay else { return }
            if delay == 0 { return task.cancel() }
            user.spawn("canceller") {
                try? await clock.sleep(for: .milliseconds(delay))
                task.cancel()
            }
        }
    }

    private func step() async throws {
        guard let user = pick(users) else { return }
        let old = pick(user.stays.filter(\.isOver))
        let stay = draw(0...4) == 0 ? old : user.current
        let others = users.filter { $0 !== user }.compactMap(\.current)
        let recipient = pick(others.filter { $0.room.name == user.current?.room.name })
        switch draw(0...99) {
        case 0..<35:
            guard let stay, let recipient else { return }
            let confirm = pick([SendConfirmation.accepted, .delivered, .processed]) ?? .accepted
            let bytes = pick([0, 0, 0, 3000, 60_000]) ?? 0
            try await start("send", as: user) {
                _ = await user.send(from: stay, to: recipient, confirm: confirm, bytes: bytes)
            }
        case 35..<42:
            guard let stay, let recipient else { return }
            try await start("unread send", as: user) {
                await user.sendUnread(from: stay, to: recipient)
            }
        case 42..<72:
            guard let stay else { return }
            try await start("write", as: user) {
                guard let key = await user.write(in: stay), let to = recipient else { return }
                _ = await user.send(from: stay, to: to, confirm: .delivered, bytes: 0, after: key)
            }
        case 72..<84:
            if let old { try await start("reuse", as: user) { await user.reuse(old) } }
        case 84..<94: try await move(user, towards: draw(0...3) == 0 ? nil : pick(others))
        case 94..<98 where mayPartition:
            if draw(0...1) == 0 {
                simulation.network.partition([user.host])
            } else {
                simulation.network.heal()
            }
        case 98 where others.count > 1: try await start("stop", as: user) { await user.stop() }
        case 99 where others.count > 1 && mayPartition: await user.kill()
        default: break
        }
    }

    private func move(_ user: APIUser, towards stay: APIModel.Stay?) async throws {
        let link = try await user.host.run { try? await stay?.room.invite().link }
        rooms += 1
        try await start("move", as: user) { [rooms] in
            await user.move(to: link, orCreate: "room \(rooms)")
        }
    }

    /// Lets a node join and use a session, and then drops all references to it.
    private func releaseGuest() async throws {
        guard let user = users.first(where: { $0.current != nil }), let room = user.current?.room
        else { return }
        let index = users.count
        let isAlive: @Sendable () -> Bool = try await user.host.run { [simulation] in
            let configuration = NodeConfiguration(name: "guest", places: Places(below: ""))
            let node = try await SimulatedHost(configuration, index: index, in: simulation).node
            let joined = try await node.join(Invitation(room.invite().link))
            _ = try await joined.standingSession("game").messages()
            return { [weak node] in node != nil }
        }
        await simulation.advance(by: .seconds(1))
        model.check(.release, !isAlive(), "a released node keeps running")
    }

    /// The first node to stop has just queued messages, which the stop must deliver.
    private func stopAll() async throws {
        for user in users {
            let stay = user.current
            let recipient = users.filter { $0 !== user }.compactMap(\.current)
                .first { $0.room.name == stay?.room.name }
            var isListed = false
            if let stay, let recipient {
                isListed = await stay.session.participants.contains {
                    $0.participantID == recipient.participant && $0.isPresent
                }
            }
            try await start("last words", as: user) { [model, isListed] in
                for _ in 0..<10 {
                    guard isListed, let stay, let to = recipient,
                        let number = await user.send(
                            from: stay,
                            to: to,
                            confirm: .accepted,
                            bytes: 8000
                        )
                    else { break }
                    model.promise(number, to: to, by: .cleanup)
                }
                await user.stop()
            }
            await advance { user.isStopping && user.stays.allSatisfy(\.isOver) }
        }
    }
}
