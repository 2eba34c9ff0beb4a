import MeshWire
import Testing

@testable import MeshCrypto

/// A round trip cannot show a reused nonce, because both ends would make the same mistake.
@Suite("Packet nonces")
struct PacketNonceTests {
    private let plaintext = Array("twelve bytes".utf8)

    private func seal(_ suite: Suite, counter: UInt64) -> [UInt8] {
        var datagram: [UInt8] = []
        let header = DataHeader(receiverIndex: 7, counter: counter)
        PacketCipher(suite, slab: nil) { _ in SecretBytes(fill(1)) }
            .seal(plaintext.raw, under: header, into: &datagram)
        return datagram
    }

    @Test("a packet with a large counter has the bytes that OpenSSL computes", arguments: suites)
    func knownAnswer(suite: Suite) throws {
        let header = "10000000070000000102030405060708"
        let body =
            suite == .chacha20Poly1305
            ? "08f3601859631ec82bb9d419c68162abd92dc29df117ec01169fbcaf"
            : "4a960552dce7e07874eebbb1e0b9a897edbe5c5dd0b0a4b83625fc32"
        #expect(try seal(suite, counter: 0x0807_0605_0403_0201) == hex(header + body))
    }

    @Test("every bit of the counter changes the key stream", arguments: suites)
    func distinct(suite: Suite) {
        let counters: [UInt64] = [0] + (0..<64).map { 1 << $0 }
        let ciphertexts = counters.map {
            seal(suite, counter: $0).dropFirst(DataHeader.byteCount).prefix(plaintext.count)
        }
        #expect(Set(ciphertexts).count == counters.count)
    }
}
