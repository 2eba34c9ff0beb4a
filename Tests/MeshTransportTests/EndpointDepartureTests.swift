import MeshCrypto
@testable import MeshTransport
import MeshWire
import Testing

@Suite("A node that has forgotten its departure")
struct EndpointDepartureTests {
    @Test(
        "is refused, although a member keeps dialing it",
        arguments: [0, 1],
        [100, 1000, 2000]
    )
    func isRefused(rank: Int, delay: Int) {
        let network = EndpointNetwork(seed: 1)
        let nodes = [1, 2].map { network.addNode($0, room: EndpointNetwork.room()) }
            .sorted { $0.nodeID < $1.nodeID }
        let member = nodes[rank]
        let departed = nodes[1 - rank]
        member.endpoint.setRoster(
            [member.nodeID],
            revoked: [departed.nodeID: Revocation()],
            isOpen: false,
            now: network.now
        )
        // Each dials the other once for every beacon, and beacons are 2.2 s apart.
        for _ in 0..<3 {
            for (from, to, pause) in [(member, departed, delay), (departed, member, 2200 - delay)] {
                from.endpoint.dial(
                    .member(address: to.address, expected: to.nodeID),
                    now: network.now
                )
                network.run(for: .milliseconds(pause))
            }
        }
        #expect(departed.failures.contains(.refused(.evicted)))
        #expect(member.connected.isEmpty)
    }
}
