import MeshCrypto
import MeshTransport
import MeshWire
import Testing

@Suite(
    "Endpoints that offer AEGIS-256",
    .enabled(if: Sodium.hasAEGIS, "needs libsodium 1.0.19 and hardware AES")
)
struct EndpointAEGISTests {
    private typealias Node = EndpointNetwork.Node

    private let network = EndpointNetwork()

    /// Connects each node with all others; `offers` says which have AEGIS.
    private func connect(
        _ offers: [Bool],
        adapting adapt: (inout EndpointConfiguration) -> Void = { _ in }
    ) -> [Node] {
        for (index, offer) in offers.enumerated() {
            var configuration = EndpointConfiguration()
            configuration.offersAEGIS = offer
            adapt(&configuration)
            let others = network.nodes
            let node = network.addNode(
                UInt8(index + 1),
                hardwareAES: true,
                room: EndpointNetwork.room(),
                configuration: configuration
            )
            for other in others {
                node.endpoint.dial(
                    .member(address: other.address, expected: other.nodeID),
                    now: network.now
                )
            }
        }
        network.run(for: .milliseconds(200))
        network.records = true
        return network.nodes
    }

    /// Sends one message, and requires that it arrives intact.
    private func transfer(
        _ byteCount: Int,
        from sender: Node,
        to receiver: Node,
        options: SendOptions = .reliable
    ) throws {
        let message = (0..<byteCount).map { UInt8(truncatingIfNeeded: $0 % 251) }
        let before = receiver.messages.count
        let channel = try sender.endpoint.openChannel(
            to: receiver.nodeID,
            name: [1],
            class: .normal
        )
        _ = try sender.endpoint.send(
            message,
            on: channel,
            to: receiver.nodeID,
            options: options,
            now: network.now
        )
        try #require(network.run(until: { receiver.messages.count > before }, within: .seconds(20)))
        #expect(receiver.messages[before...].elementsEqual([message]))
        #expect(
            network.nodes.allSatisfy {
                $0.endpoint.statistics.forgedData == 0 && $0.violations == 0
            }
        )
    }

    private func limitDatagrams(to byteCount: Int) {
        network.tap = { $0.bytes.count <= byteCount ? [$0] : [] }
    }

    @Test(
        "both must offer it, and datagrams fill the configured size exactly",
        arguments: [[true, true], [true, false], [false, true]]
    )
    func pairs(offers: [Bool]) throws {
        let nodes = connect(offers) { $0.transport.datagramBytes = 1452 }
        let suite: Suite = offers.contains(false) ? .aes256GCM : .aegis256
        for (sender, receiver) in [(nodes[0], nodes[1]), (nodes[1], nodes[0])] {
            #expect(sender.endpoint.suite(of: receiver.nodeID) == suite)
            for _ in 0..<2 { try transfer(200_000, from: sender, to: receiver) }
            let sizes = network.recorded.filter { $0.from == sender.address }.map(\.bytes.count)
            #expect(sizes.max() == 1452)
            #expect(sizes.count { $0 > 1440 } > 100)
        }
    }

    @Test("the path search finds the size of the path", arguments: [1200, 1232, 1372, 1452])
    func pathSize(limit: Int) throws {
        let nodes = connect([true, true])
        limitDatagrams(to: limit)
        for _ in 0..<4 { try transfer(300_000, from: nodes[0], to: nodes[1]) }
        let statistics = nodes[0].endpoint.statistics(of: nodes[1].nodeID)
        #expect(statistics?.datagramBytes == limit)
        #expect(statistics?.retransmittedBytes == 0)
    }

    @Test("a path that shrinks to 1,200 bytes still carries the largest unsplittable frames")
    func smallestPath() throws {
        let nodes = connect([true, true])
        try transfer(200_000, from: nodes[0], to: nodes[1])
        limitDatagrams(to: 1200)
        try transfer(200_000, from: nodes[0], to: nodes[1])
        #expect(nodes[0].endpoint.statistics(of: nodes[1].nodeID)?.blackHoles == 1)
        var options = SendOptions.fast
        (options.key, options.isLatest) = (1 << 61, true)
        for size in [1136, 16 * 1136] {
            try transfer(size, from: nodes[0], to: nodes[1], options: options)
        }
        let control = [UInt8](repeating: 1, count: 1164)
        nodes[0].endpoint.sendControl(machine: .consensus, control, to: nodes[1].nodeID)
        network.run(for: .milliseconds(100))
        #expect(
            nodes[1].events.contains {
                if case .connection(_, .control(_, control)) = $0 { true } else { false }
            }
        )
    }

    @Test("keys are replaced during a transfer with loss", arguments: [true, false])
    func rekey(peerOffers: Bool) throws {
        var limits = KeyLimits(.aegis256)
        (limits.softPackets, limits.hardPackets) = (64, 256)
        let nodes = connect([true, peerOffers]) {
            ($0.keyLimits, $0.transport.datagramBytes) = (limits, 1452)
        }
        network.loss = 0.03
        for _ in 0..<3 { try transfer(400_000, from: nodes[0], to: nodes[1]) }
        #expect(nodes[0].endpoint.statistics.rekeys >= 2)
        #expect(
            nodes[0].endpoint.suite(of: nodes[1].nodeID) == (peerOffers ? .aegis256 : .aes256GCM)
        )
        #expect(network.recorded.suffix(200).map(\.bytes.count).max() == 1452)
    }

    /// The third node relays; 1,251 bytes is the smallest link that carries a full relayed datagram.
    @Test(
        "a relay forwards between any mix of suites",
        arguments: [[true, true, true], [true, true, false], [true, false, true]],
        [1251, 1472]
    )
    func relay(offers: [Bool], limit: Int) throws {
        let nodes = connect(offers)
        let relay = nodes[2].address
        network.tap = { [$0.from, $0.to].contains(relay) && $0.bytes.count <= limit ? [$0] : [] }
        for _ in 0..<3 { try transfer(200_000, from: nodes[0], to: nodes[1]) }
        #expect(nodes[0].endpoint.address(of: nodes[1].nodeID)?.relayed != nil)
        let size = nodes[0].endpoint.datagramBytes(to: nodes[1].nodeID) ?? 0
        #expect(limit == 1251 ? size == 1200 : size >= 1372)
    }
}
