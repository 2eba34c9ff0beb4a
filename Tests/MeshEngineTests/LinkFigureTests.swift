import MeshEngine
import MeshFaults
import MeshSession
import MeshTransport
import MeshWire
import Testing

@Suite("Link figures of an idle room")
struct LinkFigureTests {
    @Test("round-trip time and loss follow every link within 10 s, up and down")
    func followLink() throws {
        // The bounds hold for this sequence of losses, which the packets that raise the level would change.
        let world = try EngineWorld.room(4, features: FeatureSet(level: .base, renumbering: nil))
        func links(after conditions: String) throws -> [TransportStatistics] {
            world.network.faults.setAll(try LinkConditions(parsing: conditions))
            world.run(.seconds(10))
            return world.nodes.flatMap { $0.engine.status.links.compactMap(\.transport) }
        }
        let impaired = try links(after: "delay 50ms loss 20%")
        #expect(impaired.count == 12)
        for link in impaired {
            #expect((95...110).contains(link.recentRoundTrip.milliseconds))
            #expect((0.08...0.35).contains(link.loss))
        }
        for link in try links(after: "") {
            #expect(link.recentRoundTrip < .milliseconds(3))
            #expect(link.loss == 0)
        }
    }
}
