import MeshSimulator
import Testing

@Suite struct HealTests {
    @Test("a run adopts the room if its quorum crashed just before the heal", arguments: 0...1)
    func lateCrash(node: Int) throws {
        let text: String = """
            huddle sim script 1
            layer engine
            seed 78954385
            faults 6s to 7s
            returns no
            policy majority
            node n0 offset 1s drift 0ppm
            node n1 offset 1s drift 0ppm
            at 7s kill n\(node)
            """
        #expect(try RunScript(parsing: text).run().violation == nil)
    }

    @Test("a run adopts the room again if the node that it asked was leaving")
    func leavingAdopter() throws {
        let text: String = """
            huddle sim script 1
            layer consensus
            seed 41230671
            faults 3s to 18s
            returns no
            policy majority
            node n0 offset 1s drift 0ppm
            node n1 offset 1s drift 0ppm
            node n2 offset 1s drift 0ppm
            at 7505816323ns mute n0
            at 10379010593ns kill n2
            at 17176589151ns pause n0 823410849ns
            at 17505816323ns leave n0
            """
        #expect(try RunScript(parsing: text).run().violation == nil)
    }

    @Test("branches that restart beside a slow disk do not wait for each other's views")
    func slowRecovery() throws {
        let text = """
            huddle sim script 1
            layer engine
            seed 440765128
            faults 6s to 18266136649ns
            healed
            returns no
            policy available
            disks n0 n1 n2 n3 n4
            node n0 offset 1s drift 0ppm
            node n1 offset 1s drift 0ppm
            node n2 offset 1s drift 0ppm
            node n3 offset 1s drift 0ppm
            node n4 offset 1s drift 0ppm
            at 6s conditions delay 971717407ns
            at 14363861582ns disk n4 640ms
            at 15345818118ns kill n0
            at 15345818118ns kill n2
            at 15345818118ns kill n1
            at 15792778409ns restart n4
            at 15847246588ns restart n3
            at 16383983212ns restart n2
            at 16994351890ns disk n4 2ms
            at 17053804720ns restart n0
            at 17727033633ns disk n4 160ms
            at 18150482737ns restart n1
            """
        #expect(try RunScript(parsing: text).run().violation == nil)
    }
}
