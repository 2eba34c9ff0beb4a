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
}
