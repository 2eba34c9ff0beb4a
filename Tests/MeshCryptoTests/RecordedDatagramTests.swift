import MeshWire
import TestSupport
import Testing

@testable import MeshCrypto

@Suite("Recorded handshakes and discovery datagrams of released versions")
struct RecordedDatagramTests {
    private static let code = InviteCode("07-4K9QXMC")
    private static let hello = HelloMessage(
        senderIndex: KnownRun.initiatorIndex,
        clientNonce: KnownRun.clientNonce,
        invite: KnownRun.invite,
        slot: 7
    )
    private static let probe = InviteProbe(nonce: KnownRun.clientNonce, port: 18518, slot: 7)

    private static func keys(_ mode: HandshakeMode) -> ModeKeys {
        switch mode {
        case .code: .code(invite: KnownRun.invite, slot: 7)
        case .link: .link(Secret(fill(0x66)))
        default: .member(knownRoom)
        }
    }

    private func recordings(
        _ file: String,
        record: () throws -> [Recording.Item]
    ) throws -> [[String: [UInt8]]] {
        let all = try Recording.load(file, record: record)
        try #require(!all.isEmpty)
        return all.map { Dictionary(uniqueKeysWithValues: $0) }
    }

    @Test(
        "either side of a recorded handshake completes with this build, and opens the first packet",
        arguments: [HandshakeMode.member, .link, .code]
    )
    func handshake(mode: HandshakeMode) throws {
        let (keys, code) = (Self.keys(mode), mode == .code ? Self.code : nil)
        let all = try recordings("handshake-\(mode).txt") {
            var run = try Run(keys: keys, code: code, cookie: KnownRun.cookie)
            let data = try run.dataZero()
            return [("HS1", run.first), ("HS2", run.second), ("HS3", run.third), ("DATA", data)]
        }
        for recorded in all {
            let responder = try ResponderHandshake(
                OpenedFirst(
                    FirstMessage(bytes: recorded["HS1", default: []]),
                    keys: keys,
                    seeds: KnownRun.responderSeeds(mode)
                ),
                code: code,
                index: KnownRun.responderIndex,
                node: KnownRun.responder
            )
            let third = try LaterMessage(bytes: recorded["HS3", default: []])
            let peer = try responder.accept(third, node: KnownRun.responder, now: .zero).peer
            #expect(peer.nodeID == KnownRun.initiator.identity.nodeID)

            let initiator = try InitiatorHandshake(
                keys: keys,
                code: code,
                index: KnownRun.initiatorIndex,
                clientNonce: KnownRun.clientNonce,
                cookie: KnownRun.cookie,
                seeds: KnownRun.initiatorSeeds(mode)
            )
            let second = try LaterMessage(bytes: recorded["HS2", default: []])
            let answer = try initiator.answer(second, node: KnownRun.initiator, now: .zero)
            let proof = answer.proof
            var traffic = answer.takeKeys()
            var plaintext: [UInt8] = []
            let data = recorded["DATA", default: []]
            _ = traffic.opening.open(data.raw, into: &plaintext, now: .zero)
            let frame = Array(plaintext.dropFirst().prefix(Authentication.byteCount))
            let claim = try Authentication(frame.raw)
            try proof.verify(claim)
            #expect(claim.nodeID == KnownRun.responder.identity.nodeID)
        }
    }

    @Test("every other recorded datagram is read as it was meant")
    func discovery() throws {
        let retry = RetryMessage(
            mode: .code,
            receiverIndex: KnownRun.initiatorIndex,
            cookie: KnownRun.cookie,
            invite: KnownRun.invite
        )
        let all = try recordings("datagrams.txt") {
            var source = SeededSecrets(seed: 1)
            return [
                ("HELLO", Self.hello.encode()), ("RETRY", retry.encode(requestMac1: fill(9, 16))),
                ("BEACON", DiscoveryTests.key.seal(DiscoveryTests.beacon, from: &source)),
                ("INVITE-BEACON", DiscoveryTests.invites[0].encode()),
                ("PROBE", Self.probe.encode()),
                ("INTRODUCTION", IntroductionKey(knownRoom).seal(fill(0x55, 137), from: &source)),
            ]
        }
        for recorded in all {
            #expect(try HelloMessage(bytes: recorded["HELLO", default: []]).slot == 7)
            let answer = try RetryMessage(
                bytes: recorded["RETRY", default: []],
                requestMac1: fill(9, 16)
            )
            #expect(answer.cookie == KnownRun.cookie)
            #expect(
                try InviteBeacon(bytes: recorded["INVITE-BEACON", default: []])
                    == DiscoveryTests.invites[0]
            )
            #expect(try InviteProbe(bytes: recorded["PROBE", default: []]) == Self.probe)
            let (beacon, introduction) = (
                recorded["BEACON", default: []], recorded["INTRODUCTION", default: []]
            )
            let opened = DiscoveryTests.key.open(beacon.raw)
            let certificate = IntroductionKey(knownRoom).open(introduction.raw)
            #expect(opened == DiscoveryTests.beacon)
            #expect(certificate?.starts(with: fill(0x55, 137)) == true)
        }
    }
}
