import MeshWire
import Testing

@testable import MeshCrypto

@Suite("AEGIS-256", .enabled(if: Sodium.hasAEGIS, "needs libsodium 1.0.19 and hardware AES"))
struct AEGISTests {
    private static func node(_ seed: UInt8, _ suite: Suite) -> LocalNode {
        LocalNode(
            identity: Identity(seed: fill(seed).raw),
            capabilities: suite.required,
            incarnation: 1
        )
    }

    private static func handshake(_ initiator: Suite, _ responder: Suite) throws -> Run {
        try Run(
            keys: .member(knownRoom),
            initiator: node(1, initiator),
            responder: node(2, responder)
        )
    }

    private static func parameters(
        _ role: HandshakeRole,
        responder: Suite = .aegis256
    ) -> TrafficKeys.Parameters {
        TrafficKeys.Parameters(
            role: role,
            localIndex: 7,
            remoteIndex: 7,
            initiator: Suite.aegis256.required,
            responder: responder.required,
            now: .zero
        )
    }

    private static func keys(
        _ parameters: TrafficKeys.Parameters,
        slab: SecretSlab? = nil
    ) -> TrafficKeys {
        let noise = NoiseKeys(
            initiatorToResponder: SecretBytes(fill(1)),
            responderToInitiator: SecretBytes(fill(2)),
            hash: fill(3, 64)
        )
        return TrafficKeys(noise, parameters, slab: slab)
    }

    private func seal(_ plaintext: [UInt8], with keys: inout TrafficKeys) throws -> [UInt8] {
        var datagram: [UInt8] = []
        let index = keys.remoteIndex
        _ = try keys.sealing.seal(plaintext.raw, to: index, into: &datagram, now: .zero)
        return datagram
    }

    private func open(_ datagram: [UInt8], with keys: inout TrafficKeys) -> [UInt8]? {
        var scratch: [UInt8] = []
        let opened = keys.opening.open(datagram.raw, into: &scratch, now: .zero)
        guard case .packet(let count) = opened else { return nil }
        return Array(scratch[..<count])
    }

    @Test(
        "the AEGIS-256 test vectors 3 and 4 of draft-irtf-cfrg-aegis-aead",
        arguments: [
            (
                "f373079ed84b2709faee373584585d60accd191db310ef5d8b11833df9dec711",
                "b7d28d0c3c0ebd409fd22b44160503073a547412da0854bfb9723020dab8da1a"
            ),
            (
                "f373079ed84b2709faee37358458",
                "8c1cc703c81281bee3f6d9966e14948b4a175b2efbdc31e61a98b4465235c2d9"
            ),
        ]
    )
    func specification(ciphertext: String, tag: String) {
        let cipher = AEGISCipher(key: SecretBytes([0x10, 0x01] + fill(0, 30)), slab: nil)
        let nonce: AEGISCipher.Nonce = [UInt64(0x02_0010).littleEndian, 0, 0, 0]
        let (message, associated) = ([UInt8](0..<UInt8(ciphertext.count / 2)), [UInt8](0..<8))
        var (sealed, opened): ([UInt8], [UInt8]) = ([], [])
        cipher.encrypt(message.raw, associated: associated.raw, nonce: nonce, into: &sealed)
        #expect(hexadecimal(sealed) == ciphertext + tag)
        let isAuthentic = cipher.decrypt(
            sealed.raw,
            associated: associated.raw,
            nonce: nonce,
            into: &opened
        )
        #expect(isAuthentic && opened == message)
    }

    @Test("a packet has the documented key, nonce and associated data")
    func packetLayout() throws {
        var sender = Self.keys(Self.parameters(.initiator))
        sender.sealing.skip(to: 0x01_0203)
        let (plaintext, noiseKey) = (fill(9, 1400), fill(1))
        let datagram = try seal(plaintext, with: &sender)
        let context = try hex("03" + "00" + "05000000" + "05000000") + fill(3, 64)
        let key = Hash.derive(.traffic, key: noiseKey.raw, context.raw)
        let header = try hex("10000000" + "07000000" + "0302010000000000")
        var expected = header
        AEGISCipher(key: key, slab: nil).encrypt(
            plaintext.raw,
            associated: header.raw,
            nonce: [UInt64(0x01_0203).littleEndian, 0, 0, 0],
            into: &expected
        )
        #expect(datagram == expected)
    }

    @Test("small packets are sealed with AES-GCM under a key of their own")
    func smallPacketLayout() throws {
        var sender = Self.keys(Self.parameters(.initiator))
        let (plaintext, noiseKey) = (fill(9, 1280), fill(1))
        let context = try hex("02" + "00" + "05000000" + "05000000") + fill(3, 64)
        let key = Hash.derive(.traffic, key: noiseKey.raw, context.raw)
        var expected: [UInt8] = []
        ShortTagCipher(.aes256GCM, key: key, slab: nil)
            .seal(plaintext.raw, under: DataHeader(receiverIndex: 7, counter: 0), into: &expected)
        #expect(try seal(plaintext, with: &sender) == expected)
    }

    @Test(
        "both ends agree on the best common suite, and each packet opens once",
        arguments: [
            (Suite.aegis256, Suite.aegis256, Suite.aegis256), (.aegis256, .aes256GCM, .aes256GCM),
            (.aes256GCM, .aegis256, .aes256GCM), (.aegis256, .chacha20Poly1305, .chacha20Poly1305),
        ]
    )
    func negotiation(initiator: Suite, responder: Suite, agreed: Suite) throws {
        var run = try Self.handshake(initiator, responder)
        let chosen = [run.initiator.suite, run.responder.suite]
        #expect(chosen == [agreed, agreed])
        for size in [0, 1168, 1280, 1281, 1404, 65_440] {
            let plaintext = (0..<size).map { UInt8(truncatingIfNeeded: $0 &* 7) }
            let datagram = try seal(plaintext, with: &run.initiator)
            #expect(datagram.count == size + (agreed == .aegis256 && size > 1280 ? 48 : 32))
            let opened = [
                open(datagram, with: &run.responder), open(datagram, with: &run.responder),
            ]
            #expect(opened == [plaintext, nil], "\(size) bytes")
        }
    }

    @Test("no changed, shortened, extended or reflected datagram opens", arguments: [1280, 1281])
    func forgeries(size: Int) throws {
        var run = try Self.handshake(.aegis256, .aegis256)
        let datagram = try seal(fill(5, size), with: &run.initiator)
        var forgeries = datagram.indices.map { index in
            var changed = datagram
            changed[index] ^= 1 << (index % 8)
            return changed
        }
        forgeries += (1...64).flatMap { [Array(datagram.dropLast($0)), datagram + fill(0, $0)] }
        #expect(forgeries.compactMap { open($0, with: &run.responder) }.isEmpty)
        let opened = [open(datagram, with: &run.initiator), open(datagram, with: &run.responder)]
        #expect(opened == [nil, fill(5, size)])
    }

    @Test(
        "an end that was told that its peer lacks AEGIS shares no key with it",
        arguments: [64, 1400]
    )
    func downgradedKeys(size: Int) throws {
        var responder = Self.keys(Self.parameters(.responder))
        var honest = Self.keys(Self.parameters(.initiator))
        var deceived = Self.keys(Self.parameters(.initiator, responder: .aes256GCM))
        let datagram = try seal(fill(5, size), with: &responder)
        let opened = [open(datagram, with: &deceived), open(datagram, with: &honest)]
        #expect(opened == [nil, fill(5, size)])
    }

    @Test("an AUTH from which the AEGIS bit was removed does not verify")
    func downgradedProof() throws {
        let run = try Self.handshake(.aegis256, .aegis256)
        var bytes = run.authentication.encode()
        try run.proof.verify(run.authentication)
        try #require(bytes[32] == 5)
        bytes[32] = 1
        // Even if the second handshake message told the same lie, the signature covers the word.
        let proof = Authentication.Proof(
            role: .responder,
            hash: run.proof.hash,
            noiseStatic: run.proof.noiseStatic,
            capabilities: .hardwareAES,
            generationCounter: run.proof.generationCounter
        )
        let stripped = try Authentication(bytes.raw)
        #expect(throws: HandshakeError.self) { try proof.verify(stripped) }
    }

    @Test("both keys of each direction are in the slab, and are wiped")
    func slab() {
        let slab = SecretSlab(slots: 3)
        do {
            let keys = Self.keys(Self.parameters(.initiator), slab: slab)
            #expect(slab.freeCount == 2)
            _ = consume keys
        }
        #expect(slab.freeCount == 6 && slab.isWiped)
    }
}
