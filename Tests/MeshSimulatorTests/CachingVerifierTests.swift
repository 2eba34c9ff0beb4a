import MeshCrypto
import MeshWire
import Synchronization
import Testing

@testable import MeshSimulator

@Suite("A simulation's cache of signature verdicts")
struct CachingVerifierTests {
    private final class CountingVerifier: SignatureVerifier {
        let count = Atomic(0)

        func isValid(_ message: SignedMessage) -> Bool {
            count.add(1, ordering: .relaxed)
            return Ed25519Verifier().isValid(message)
        }
    }

    /// A valid message, then copies that differ in one part each.
    private let messages: [SignedMessage] = {
        var secrets = SeededSecrets(seed: 1)
        let (ada, bob) = (Identity(from: &secrets), Identity(from: &secrets))
        let otherRoom: RoomID = secrets.identifier()
        let (good, bad) = (ada.sign(.head, room: .zero, [1]), bob.sign(.head, room: .zero, [1]))
        return [
            .init(.head, room: .zero, fields: [1], signer: ada.nodeID, signature: good.bytes),
            .init(.relay, room: .zero, fields: [1], signer: ada.nodeID, signature: good.bytes),
            .init(.head, room: otherRoom, fields: [1], signer: ada.nodeID, signature: good.bytes),
            .init(.head, room: .zero, fields: [2], signer: ada.nodeID, signature: good.bytes),
            .init(.head, room: .zero, fields: [1], signer: bob.nodeID, signature: good.bytes),
            .init(.head, room: .zero, fields: [1], signer: ada.nodeID, signature: bad.bytes),
        ]
    }()

    @Test(
        "verdicts are exact, and are remembered within the limit",
        arguments: [(1000, 6), (100, 12)]
    )
    func verdicts(byteLimit: Int, checks: Int) {
        let base = CountingVerifier()
        let cache = CachingVerifier(base: base, byteLimit: byteLimit)
        for _ in 0..<2 {
            #expect(messages.map(cache.isValid) == [true, false, false, false, false, false])
        }
        let count = base.count.load(ordering: .relaxed)
        #expect(count == checks)
    }
}
