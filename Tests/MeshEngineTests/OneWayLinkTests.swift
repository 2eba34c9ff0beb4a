import MeshEngine
import MeshFaults
import MeshTransport
import MeshWire
import Testing

@Suite("Link figures without acknowledgments")
struct OneWayLinkTests {
    @Test("a peer that receives nothing has full loss for as long as its connection lasts")
    func deafPeer() throws {
        let world = try EngineWorld.room(2)
        let peer = world.nodes[1].engine.status.process.nodeID
        world.run(.seconds(2))
        world.passes = { from, _ in from != 0 }
        world.run(.seconds(1))
        for second in 2...28 {
            world.run(.seconds(1))
            let link = try #require(world.nodes[0].engine.status.links.first?.transport)
            let isInReach = world.nodes[0].engine.isInReach(peer)
            #expect(link.loss == 1 && !isInReach, "after \(second) s")
            #expect(try #require(link.unanswered) > .seconds(second - 1), "after \(second) s")
        }
        world.passes = { _, _ in true }
        world.run(.seconds(15))
        let link = try #require(world.nodes[0].engine.status.links.first?.transport)
        #expect(link.loss == 0 && link.unanswered == nil)
    }

    @Test("a slow link that loses nothing shows no loss")
    func slowLink() throws {
        let world = try EngineWorld.room(2)
        world.network.latency = .seconds(1)
        world.run(.seconds(30))
        for _ in 0..<100 {
            world.run(.milliseconds(100))
            let link = try #require(world.nodes[0].engine.status.links.first?.transport)
            #expect(link.loss == 0 && link.unanswered == nil)
        }
    }
}
