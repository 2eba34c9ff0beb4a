import MeshWire
import Testing

@testable import MeshCrypto

@Suite("Handshakes and beacons of a later version")
struct LaterVersionTests {
    @Test("unknown capabilities reach the peer, and change the traffic keys")
    func capabilities() throws {
        var later = KnownRun.initiator
        later.capabilities.insert(Capabilities(rawValue: 1 << 20))
        var plain = try Run(keys: .member(knownRoom))
        var run = try Run(keys: .member(knownRoom), initiator: later)
        let (seen, suite) = (run.peer.capabilities, run.responder.suite)
        #expect(seen == later.capabilities)
        #expect(suite == .aes256GCM)
        var (first, second): ([UInt8], [UInt8]) = ([], [])
        let content = fill(0, 16)
        _ = try plain.initiator.sealing.seal(content.raw, to: 1, into: &first, now: .zero)
        _ = try run.initiator.sealing.seal(content.raw, to: 1, into: &second, now: .zero)
        #expect(first != second)
    }

    @Test("unknown flags and trailing fields of a beacon are skipped")
    func beacon() throws {
        var source = SeededSecrets(seed: 1)
        let datagram = DiscoveryTests.key.seal(DiscoveryTests.beacon, from: &source)
        let (header, nonce) = (Array(datagram[..<8]), Array(datagram[8..<32]))
        let (box, key) = (Array(datagram[32...]), knownRoom.derive(.discovery))
        let opened = Sodium.openExtended(
            box.raw,
            data: header.raw,
            nonce: nonce.raw,
            key: key.bytes
        )
        var body = try #require(opened)
        body[11] = 0xff
        body.replaceSubrange(36..<48, with: fill(0xab, 12))
        let sealed = Sodium.sealExtended(
            body.raw,
            data: header.raw,
            nonce: nonce.raw,
            key: key.bytes
        )
        let later = header + nonce + (sealed ?? [])
        let read = DiscoveryTests.key.open(later.raw)
        #expect(read == DiscoveryTests.beacon)
    }

    @Test("so are those of an invitation's beacon and of a probe")
    func invitation() throws {
        var beacon = DiscoveryTests.invites[0].encode()
        beacon[2] |= 0xfe
        beacon.replaceSubrange(28..<64, with: fill(0xab, 36))
        #expect(try InviteBeacon(bytes: beacon) == DiscoveryTests.invites[0])
        let probe = InviteProbe(nonce: KnownRun.clientNonce)
        #expect(try InviteProbe(bytes: probe.encode().prefix(27) + fill(0xab, 37)) == probe)
    }
}
