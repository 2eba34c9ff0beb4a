import MeshEngine
import MeshFaults
import MeshSession
import MeshTransport
import MeshWire
import Testing

@Suite("Link figures of an idle room")
struct LinkFigureTests {
    @Test("round-trip time and loss follow every watched link within 10 s, up and down")
    func followLink() throws {
        let world = try EngineWorld.room(4)
        for node in 0..<4 { world.command(node, .linksInspected) }
        func links(after conditions: String) throws -> [TransportStatistics] {
            world.network.faults.setAll(try LinkConditions(parsing: conditions))
            for _ in 0..<10 {
                for node in 0..<4 { world.command(node, .linksInspected) }
                world.run(.seconds(1))
            }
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

    @Test("idle links are probed often only while somebody keeps reading their figures")
    func idleTraffic() throws {
        let world = try EngineWorld.room(16)
        func packetsPerSecond(readingEvery period: Int) -> Int {
            func sent() -> UInt64 {
                world.nodes.flatMap { $0.engine.status.links }
                    .reduce(0) { $0 + ($1.transport?.packetsSent ?? 0) }
            }
            world.run(.seconds(5))
            let before = sent()
            for second in 0..<10 {
                if second % period == 0 {
                    for node in 0..<16 { world.command(node, .linksInspected) }
                }
                world.run(.seconds(1))
            }
            return Int(sent() - before) / 160
        }
        #expect(packetsPerSecond(readingEvery: 1) > 80)
        #expect(packetsPerSecond(readingEvery: 5) <= 55)
    }
}
