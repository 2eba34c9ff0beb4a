import MeshWire
import Testing

@testable import HuddleLab

@Suite("A port of the lab's switch", .sideBySide)
struct SwitchPortTests {
    @Test("a partition outlasts the final report, because the hosts still run then")
    func partitionAfterReport() throws {
        let plan = AgentPlan(
            index: 0,
            names: ["a", "b"],
            identitySeed: [],
            seed: 1,
            faultSeed: 1,
            requiresMajority: false,
            duration: 1,
            workloads: [],
            links: [[], []],
            traces: [],
            isDurable: false,
            capturesPackets: false,
            programs: [:],
            isHistoryChecked: false,
            workingFolder: "."
        )
        var bytes = [UInt8](repeating: 0, count: 64)
        bytes[0] = 0xff  // A broadcast.
        bytes[12] = 0x08  // IPv4.
        let frame = try #require(EthernetFrame(bytes, nodeCount: 2))
        var port = SwitchPort(plan)
        var passes = [port.submit(bytes, frame, from: 1, at: .zero).passes]
        _ = port.block([Blockage(fault: 0, sender: 1)])
        passes.append(port.submit(bytes, frame, from: 1, at: .zero).passes)
        _ = port.finish()
        passes.append(port.submit(bytes, frame, from: 1, at: .zero).passes)
        #expect(passes == [true, false, false])
    }
}
