import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire
import Testing

@Suite("Paths, relays and invitations for groups")
struct PathTests {
    private func room(_ count: Int) throws -> (EngineWorld, SessionID) {
        let world = try EngineWorld.room(count)
        let session = try world.startSession(on: 0, joining: Array(0..<count))
        world.run(.seconds(4))
        return (world, session)
    }

    /// Sends 60 messages a second for 4 s, and returns the longest time without an arrival.
    private func stream(
        _ world: EngineWorld,
        _ session: SessionID,
        from: Int,
        to: Int,
        after30 change: () -> Void
    ) -> Duration {
        let participants = world.nodes[to].engine.room?.session(session)?.participants.map(
            \.id
        )
        var (count, last, longest) = (0, world.now, Duration.zero)
        for number in 0..<240 {
            if number == 30 { change() }
            let message = OutboundMessage(
                session: session,
                channel: "s",
                payload: [UInt8(number)]
            )
            world.send(message, as: RequestID(1000 + number), from: from)
            world.run(.microseconds(16_667))
            longest = max(longest, world.now - last)
            if world.payloads(to).count > count {
                (count, last) = (world.payloads(to).count, world.now)
            }
        }
        world.run(.seconds(3))
        #expect(world.payloads(to) == (0..<240).map { [$0] })
        #expect(
            world.nodes[to].engine.room?.session(session)?.participants.map(\.id)
                == participants
        )
        return longest
    }

    @Test(
        "a move of one end needs no multicast, and interrupts for less than a second",
        arguments: [0, 1],
        [2, 3]
    )
    func move(node: Int, count: Int) throws {
        let (world, session) = try room(count)
        world.hasMulticast = false
        #expect(stream(world, session, from: 0, to: 1) { world.move(node) } < .seconds(1))
    }

    @Test("when both ends move, they find each other by their beacons")
    func bothMove() throws {
        let (world, session) = try room(2)
        #expect(
            stream(world, session, from: 0, to: 1) { for node in 0..<2 { world.move(node) } }
                < .seconds(3)
        )
    }

    @Test(
        "a blocked pair is relayed without loss, and returns to the direct path",
        arguments: [false, true]
    )
    func relay(isOneWay: Bool) throws {
        let (world, session) = try room(3)
        _ = stream(world, session, from: 1, to: 2) {
            world.passes = { ($0, $1) != (1, 2) && (isOneWay || ($0, $1) != (2, 1)) }
        }
        #expect(
            world.nodes[1].engine.status.relays.map(\.helper) == [world.nodes[0].engine.process]
        )
        world.passes = { _, _ in true }
        #expect(
            world.run(for: .seconds(2)) {
                world.nodes.allSatisfy { $0.engine.status.relays.isEmpty }
            }
        )
    }

    @Test("a relay carries 2.5 MB a second for one member, and probes do not count as loss")
    func relayLimit() throws {
        let (world, session) = try room(3)
        world.passes = { $0 == 0 || $1 == 0 }
        world.run(.seconds(15))
        #expect(world.nodes[1].engine.status.links.map(\.transport?.loss) == [0, 0])
        let message = OutboundMessage(
            session: session,
            channel: "s",
            payload: Array(repeating: 1, count: 5_000_000)
        )
        let start = world.now
        world.send(message, as: 1000, from: 1)
        #expect(world.run(for: .seconds(8)) { !world.payloads(2).isEmpty })
        #expect(world.now - start > .seconds(1.9))
    }

    @Test(
        "replays from another address divert nothing, and draw at most three times their bytes",
        arguments: [false, true]
    )
    func replay(isPeerGone: Bool) throws {
        let (world, _) = try room(2)
        let stranger = SocketAddress(127, 0, 0, 9, port: world.nodes[1].address.port)
        // The copies of what is cut off are the first to arrive, so the replay window admits them.
        world.passes = { from, _ in from == 0 }
        let mark = world.sent.count
        world.run(.seconds(isPeerGone ? 40 : 3))
        let copies = [world.sent[..<mark].suffix(300), world.sent[mark...].suffix(40)].joined()
            .filter { $0.from == 1 }
        for copy in copies {
            world.nodes[0].engine.handle(.datagram(copy.bytes.raw, from: stranger), now: world.now)
            world.drive(0)
            let drawn = world.sent.filter { $0.to == .address(stranger) }.reduce(0) {
                $0 + $1.bytes.count
            }
            #expect(drawn <= 3 * copies.reduce(0) { $0 + $1.bytes.count })
        }
        let beacon = try #require(copies.last { $0.to == .discovery })
        let other = SocketAddress(10, 9, 9, 9, port: stranger.port)
        world.nodes[0].engine.handle(.datagram(beacon.bytes.raw, from: other), now: world.now)
        world.drive(0)
        world.run(.seconds(15))
        let drawn = world.sent.filter { $0.to == .address(other) }.reduce(0) { $0 + $1.bytes.count }
        #expect((1...3 * beacon.bytes.count).contains(drawn))
        #expect(
            world.nodes[0].engine.status.links.allSatisfy { $0.address == world.nodes[1].address }
        )
    }

    @Test("loopback and link-local addresses mean something only from the same host or link")
    func scopes() throws {
        let (lan, loopback) = (
            SocketAddress(10, 0, 0, 1, port: 1), SocketAddress(127, 0, 0, 1, port: 2)
        )
        let (named, sender) = try (
            #require(SocketAddress("[fe80::1%3]:3")), #require(SocketAddress("[fe80::2%7]:4"))
        )
        let bytes = named.wireBytes
        var reader = ByteReader(bytes.raw)
        let received = try SocketAddress(reading: &reader)
        #expect(received.scope == 0 && received.interpreted(from: lan) == nil)
        #expect(received.interpreted(from: sender)?.scope == 7)
        #expect(
            loopback.interpreted(from: lan) == nil
                && loopback.interpreted(from: loopback) == loopback
        )
        #expect(SocketAddress(239, 0, 0, 1, port: 1).interpreted(from: lan) == nil)
    }

    @Test("among 64 open invitations, the last admits its three guests at once, and no fourth")
    func group() throws {
        let world = try EngineWorld.room(1)
        for request in 100..<165 { world.command(0, .openInvite(RequestID(request), uses: 3)) }
        #expect(world.code(of: 164) == nil)
        let code = try #require(world.code(of: 163))
        for guest in 1...4 {
            world.addNode(guest, seed: 1)
            world.command(guest, .join(2, .code(code, near: nil)))
        }
        world.run(.seconds(1))
        #expect((1...4).count { world.joined($0, 2) } == 3)
        world.run(.seconds(15))
        #expect((1...4).count { world.joined($0, 2) } == 3)
    }

    @Test("invitations expire by their own times")
    func expiry() throws {
        let world = try EngineWorld.room(1)
        world.command(0, .openInvite(100, lifetime: .seconds(60)))
        world.command(0, .openInvite(101, lifetime: .seconds(2)))
        world.run(.seconds(3))
        #expect(world.nodes[0].engine.invites.map(\.code.text) == [world.code(of: 100)?.text])
    }
}
