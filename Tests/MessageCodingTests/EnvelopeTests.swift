import MeshCrypto
import MeshWire
import MessageCoding
import Testing

@Suite("Type hashes") struct EnvelopeTests {
    @Test("the hash of a name is the head of BLAKE2b-256") func hash() throws {
        let name = try TypeName(of: Int.self)
        let hash = name.hash { Hash.plain($0, outputBytes: 32) }
        let input = Array("huddle.type.1\0Swift.Int".utf8)
        let digest = Hash.plain(input.raw, outputBytes: 32)
        #expect(hash == digest.raw.integer(at: 0))
        #expect(try TypeName(of: UInt.self).hash { Hash.plain($0, outputBytes: 32) } != hash)
    }
}
