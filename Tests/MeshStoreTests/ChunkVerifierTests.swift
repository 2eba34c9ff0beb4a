import MeshContent
import MeshStore
import MeshWire
import Testing

@Suite("Verifying a chunk again without hashing it")
struct ChunkVerifierTests {
    @Test("a change of any byte, or of the length, is noticed", arguments: [1, 31, 32, 33, 100])
    func changes(count: Int) {
        let bytes = [UInt8](repeating: 0, count: count)
        let leaf = StoredContent.hash(.leaf, bytes)
        let verifier = ChunkVerifier()
        #expect(verifier.verify(bytes, chunk: 3, leaf: leaf))
        #expect(!verifier.verify(bytes + [0], chunk: 3, leaf: leaf))
        for bit in 0..<8 * count {
            var changed = bytes
            changed[bit / 8] ^= 1 << (bit % 8)
            #expect(!verifier.verify(changed, chunk: 3, leaf: leaf))
        }
    }

    @Test("a remembered chunk is not hashed again, and vouches for no other leaf or chunk")
    func memory() {
        let (first, second) = (StoredContent.hash(.leaf, [1]), StoredContent.hash(.leaf, [2]))
        let verifier = ChunkVerifier()
        verifier.remember([7], chunk: 1, leaf: first)
        #expect(verifier.verify([7], chunk: 1, leaf: first))
        #expect(!verifier.verify([7], chunk: 1, leaf: second))
        #expect(!verifier.verify([7], chunk: 0, leaf: first))
    }
}
