import MeshWire
import Testing

@testable import MeshTransport

@Suite("Endpoints that disagree about the current keys")
struct EndpointKeyMismatchTests {
    @Test("a sender renews keys that its peer lacks, although the peer is heard under older ones")
    func renewal() throws {
        let (network, a, b) = EndpointNetwork.pair()
        network.run(for: .seconds(2))
        let remote = a.endpoint.table.peer(b.nodeID)
        a.endpoint.dialer.renew(try #require(remote), now: network.now)
        network.run(for: .milliseconds(500))
        let found = b.endpoint.table.peer(a.nodeID)
        let peer = try #require(found)
        let older = try #require(peer.previous)
        peer.forget(peer.current, now: network.now)
        peer.adopt(older, now: network.now)

        let channel = try a.endpoint.openChannel(to: b.nodeID, name: [1], class: .normal)
        _ = try a.endpoint.send([7], on: channel, to: b.nodeID, now: network.now)
        network.run(for: .seconds(7))
        #expect(b.messages == [[7]])
        #expect(a.disconnected.isEmpty && b.disconnected.isEmpty)
    }
}
