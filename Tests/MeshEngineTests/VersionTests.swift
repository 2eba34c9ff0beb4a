import MeshCrypto
import MeshEngine
import MeshWire
import Testing

@Suite("Protocol version mismatches")
struct VersionTests {
    private let other = MessageType.version + 1

    private func inject(_ type: MessageType, host: UInt8, into node: Int, of world: EngineWorld) {
        let packet = [type.rawValue, other] + [UInt8](repeating: 0, count: 190)
        let source = SocketAddress(10, 9, 9, host, port: 9)
        world.nodes[node].engine.handle(.datagram(packet.raw, from: source), now: world.now)
        world.drive(node)
    }

    @Test("a join names the inviter's version", arguments: [false, true])
    func join(hasMulticast: Bool) throws {
        let world = try EngineWorld.room(1)
        world.addNode(1, seed: 1)
        world.hasMulticast = hasMulticast
        world.alter = { $0[1] = other }
        world.command(0, .openInvite(5))
        let code = try #require(world.code(of: 5))
        world.command(1, .join(2, .code(code, near: hasMulticast ? nil : world.nodes[0].address)))
        world.run(.seconds(40))
        let failure = world.first(1) { if case .joinFailed(_, let why) = $0 { why } else { nil } }
        #expect(failure == .incompatible(theirs: other))
        for node in world.nodes {
            let versions = node.engine.status.versionMismatches.map(\.version)
            #expect(versions == [other])
        }
    }

    @Test("a forged packet does not stop a join")
    func forged() throws {
        let world = try EngineWorld.room(1)
        world.addNode(1, seed: 1)
        world.command(0, .openInvite(5))
        world.command(1, .join(2, .code(try #require(world.code(of: 5)), near: nil)))
        inject(.inviteBeacon, host: 1, into: 1, of: world)
        #expect(world.run { world.joined(1, 2) })
    }

    @Test("a flood causes bounded state, events and replies", arguments: [false, true])
    func flood(isInviting: Bool) throws {
        let world = try EngineWorld.room(1)
        if isInviting { world.command(0, .openInvite(5)) }
        let sent = world.wire.count
        for host in UInt8(1)...200 { inject(.first, host: host, into: 0, of: world) }
        var listed: Int { world.nodes[0].engine.status.versionMismatches.count }
        #expect(world.wire.count - sent == (isInviting ? 1 : 0))
        #expect(world.count(0) { if case .versionMismatch = $0 { true } else { false } } == 1)
        #expect(listed == 8)
        world.run(.seconds(61))
        #expect(listed == 0)
    }
}
