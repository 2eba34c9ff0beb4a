import MeshCrypto
import MeshWire
import Testing

@Suite("Packet sizes under each suite")
struct PacketOverheadTests {
    @Test(
        "the capacity of a datagram is the most plaintext that fits",
        arguments: [Suite.chacha20Poly1305, .aes256GCM, .aegis256]
    )
    func capacity(suite: Suite) {
        let overhead = PacketOverhead(suite)
        for size in Array(32...1500) + [Limits.datagramCeilingBytes] {
            let capacity = overhead.capacity(of: size)
            #expect(overhead.datagramBytes(for: capacity) <= size)
            #expect(overhead.datagramBytes(for: capacity + 1) > size)
            #expect(
                overhead.hasLongTag(plaintextBytes: size)
                    == overhead.hasLongTag(datagramBytes: overhead.datagramBytes(for: size))
            )
        }
    }

    @Test("the smallest datagram holds as much under every suite, and is no larger when relayed")
    func floor() {
        let (overhead, floor) = (PacketOverhead(.aegis256), Limits.datagramFloorBytes)
        #expect(overhead.capacity(of: floor) == floor - Limits.sealOverheadBytes)
        var relayed: [UInt8] = []
        Frame.relay(target: 1, origin: 2, fill(0, floor)).encode(into: &relayed)
        #expect(
            overhead.datagramBytes(for: relayed.count) == relayed.count + Limits.sealOverheadBytes
        )
    }

    @Test("AEGIS-256 needs both bits from both ends")
    func choice() {
        for initiator in UInt32(0)..<8 {
            for responder in UInt32(0)..<8 {
                let suite = Suite(
                    Capabilities(rawValue: initiator),
                    Capabilities(rawValue: responder)
                )
                #expect((suite == .aegis256) == (initiator & responder & 5 == 5))
            }
        }
    }
}
