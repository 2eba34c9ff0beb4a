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
            at 7s crash n\(node)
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
            at 10379010593ns crash n2
            at 17176589151ns pause n0 823410849ns
            at 17505816323ns leave n0
            """
        #expect(try RunScript(parsing: text).run().violation == nil)
    }
}
