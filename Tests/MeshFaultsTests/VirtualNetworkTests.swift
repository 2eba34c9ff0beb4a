import MeshFaults
import MeshWire
import Testing

@Suite("The virtual network") struct VirtualNetworkTests {
    private var network: VirtualNetwork<[UInt8]> = VirtualNetwork(seed: 1, isOrdered: true)

    private mutating func receive(for duration: Duration = .seconds(1)) -> [UInt8] {
        let end: Instant = network.schedule.now + duration
        var received: [UInt8] = []
        while let (_, bytes) = network.schedule.pop(until: end) { received += bytes }
        #expect(network.schedule.now == end)
        return received
    }

    @Test("datagrams arrive in order after the latency")
    mutating func order() {
        for _ in 0..<2 {
            for byte: UInt8 in 0..<20 { network.send([byte], from: 0, to: 1) { $0 } }
            #expect(receive(for: .microseconds(49)) == [])
            #expect(receive(for: .microseconds(1)) == Array(0..<20))
        }
    }

    @Test("each fault blocks a link until it is cleared", arguments: 0..<5, [false, true])
    mutating func faults(kind: Int, isLinkUsed: Bool) {
        if isLinkUsed { network.send([], from: 0, to: 1) { $0 } }
        switch kind {
        case 0: network.faults.partition = .isolating(1)
        case 1: network.faults.mute = [0]
        case 2: network.faults.deaf = [1]
        case 3: network.faults.outages = Outages(percent: 50, mean: .seconds(1))
        default: network.faults.clog(from: 0, to: 1, until: .zero + .milliseconds(1500))
        }
        #expect(!network.faults.isIdle)
        network.send([1], from: 0, to: 1) { $0 }
        #expect(receive() == [])
        network.faults.clear()
        network.send([2], from: 0, to: 1) { $0 }
        #expect(receive() == (kind == 4 ? [2, 1] : [2]))
    }
}
