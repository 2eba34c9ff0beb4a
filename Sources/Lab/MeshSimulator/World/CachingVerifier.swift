import MeshCrypto
import Synchronization

/// Remembers verdicts, because all nodes of a simulation check the same signatures.
final class CachingVerifier: SignatureVerifier {
    private struct Cache {
        var verdicts: [SignedMessage: Bool] = [:]
        var byteCount: Int = 0
    }

    private let base: any SignatureVerifier
    private let byteLimit: Int
    /// The engine needs a `Sendable` verifier, although a simulation has only one thread.
    private let cache: Mutex<Cache> = Mutex(Cache())

    /// Creates a cache that starts over when its messages exceed `byteLimit`.
    init(base: any SignatureVerifier = Ed25519Verifier(), byteLimit: Int = 8 << 20) {
        (self.base, self.byteLimit) = (base, byteLimit)
    }

    func isValid(_ message: SignedMessage) -> Bool {
        cache.withLock { cache in
            if let verdict = cache.verdicts[message] { return verdict }
            let verdict: Bool = base.isValid(message)
            if cache.byteCount + message.byteCount > byteLimit { cache = Cache() }
            cache.verdicts[message] = verdict
            cache.byteCount += message.byteCount
            return verdict
        }
    }
}
