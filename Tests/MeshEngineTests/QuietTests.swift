import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire
import Testing

/// Who waits for a node that does not answer (`40-groupactivities.md` §5).
@Suite("Quiet nodes")
struct QuietTests {
    private func room() throws -> (EngineWorld, SessionID) {
        let world = try EngineWorld.room(3)
        return (world, try world.startSession(on: 0, joining: [0, 1, 2]))
    }

    private func send(
        _ number: Int,
        to recipients: Recipients = .all,
        in session: SessionID,
        by world: EngineWorld
    ) {
        var message = OutboundMessage(
            session: session,
            channel: "talk",
            payload: [UInt8](repeating: UInt8(number), count: 64 << 10)
        )
        message.recipients = recipients
        world.send(message, as: RequestID(5000 + number))
    }

    private func isAccepted(_ number: Int, by world: EngineWorld) -> Bool {
        world.count(0) { $0.isAcceptance(of: RequestID(5000 + number)) } > 0
    }

    private func settled(_ number: Int, by world: EngineWorld) -> Int {
        world.count(0) { $0.isPartialSettlement(of: RequestID(5000 + number)) }
    }

    private func report(_ number: Int, by world: EngineWorld) -> SendReport? {
        world.report(RequestID(5000 + number))
    }

    @Test("one that stands still holds up nobody for long, and has all in order when back")
    func standingStill() throws {
        let (world, session) = try room()
        world.passes = { from, to in from != 2 && to != 2 }
        let stop = world.now
        // 5 MiB, more than the pair takes; each when the one before has arrived where somebody answers.
        for number in 0..<80 {
            send(number, in: session, by: world)
            let isSettled = world.run(for: .seconds(3)) { settled(number, by: world) == 1 }
            try #require(isSettled, "message \(number)")
            #expect(isAccepted(number, by: world))
        }
        #expect(world.now - stop >= .seconds(1))
        #expect(world.now - stop < .seconds(3))
        world.passes = { _, _ in true }
        #expect(world.run { report(79, by: world) != nil })
        #expect((0..<80).allSatisfy { report($0, by: world)?.failures.isEmpty == true })
        let numbers = world.payloads(2).map { $0[0] }
        #expect(numbers == (0..<80).map { UInt8($0) })
        // It answers again, and is waited for again.
        send(100, in: session, by: world)
        #expect(world.run { report(100, by: world) != nil })
        #expect(settled(100, by: world) == 0)
    }

    @Test("a send that is under way stops waiting for a member that goes away, as later ones do")
    func sendUnderWay() throws {
        let (world, session) = try room()
        world.passes = { from, to in from != 2 && to != 2 }
        // The second send finds the member away, less than a second after the first one began.
        for number in 0..<2 {
            world.run(.milliseconds(600))
            send(number, in: session, by: world)
        }
        #expect(world.run(for: .seconds(2)) { (0..<2).allSatisfy { settled($0, by: world) == 1 } })
    }

    @Test("where only those are addressed who do not answer, they are waited for")
    func onlyQuiet() throws {
        let (world, session) = try room()
        let third = try #require(
            world.nodes[0].engine.room?.session(session)?
                .participant(of: world.nodes[2].engine.process)
        )
        world.passes = { from, to in from != 2 && to != 2 }
        send(0, to: .only([third.id]), in: session, by: world)
        world.run(.seconds(4))
        #expect(settled(0, by: world) == 0 && report(0, by: world) == nil)
        world.passes = { _, _ in true }
        #expect(world.run { report(0, by: world)?.failures.isEmpty == true })
    }

    @Test("one that was silent because there was nothing to say is waited for")
    func idle() throws {
        let (world, session) = try room()
        world.run(.seconds(20))
        for number in 0..<5 {
            send(number, in: session, by: world)
            #expect(world.run(for: .seconds(1)) { report(number, by: world) != nil })
            #expect(settled(number, by: world) == 0)
            world.run(.seconds(7))
        }
    }
}

extension Event {
    fileprivate func isAcceptance(of request: RequestID) -> Bool {
        if case .messaging(.accepted(request)) = self { true } else { false }
    }

    fileprivate func isPartialSettlement(of request: RequestID) -> Bool {
        if case .messaging(.continued(request)) = self { true } else { false }
    }
}
