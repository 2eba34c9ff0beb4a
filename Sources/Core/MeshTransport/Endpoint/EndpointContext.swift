import MeshCrypto
import MeshWire

/// The identity, randomness and outputs that the components of an ``Endpoint`` share.
final class EndpointContext {
    let configuration: EndpointConfiguration
    let nodeID: NodeID
    let slab: SecretSlab = SecretSlab()
    var node: LocalNode
    var secrets: any SecretSource
    /// Randomness that need not be secret.
    var chance: SeededGenerator
    var indices: IndexTable
    var admission: Admission = Admission()
    var amplification: AmplificationLimit = AmplificationLimit()
    var statistics: EndpointStatistics = EndpointStatistics()
    let events: TransportEvents = TransportEvents()
    /// The datagrams that leave with the next poll, before those of the connections.
    var outbox: [(path: NetworkPath, bytes: [UInt8])] = []
    /// When the first peer other than the most recent one has work; see ``PeerList``.
    var othersDue: Instant = .distantPast

    init(
        _ configuration: EndpointConfiguration,
        node: LocalNode,
        secrets: any SecretSource,
        seed: UInt64
    ) {
        (self.configuration, self.node, self.secrets) = (configuration, node, secrets)
        nodeID = node.identity.nodeID
        chance = SeededGenerator(seed: seed).stream("endpoint")
        indices = IndexTable(rest: configuration.indexRest)
    }

    func resendTimer(now: Instant) -> ResendTimer {
        ResendTimer(
            offsets: configuration.resendOffsets,
            timeout: configuration.answerTimeout,
            now: now
        )
    }

    /// A random time by which new keys are renewed early.
    func rekeyJitter() -> Duration {
        chance.duration(in: .zero...max(.zero, configuration.rekeyJitter))
    }

    /// Returns `condition`, and counts a dropped datagram if it is false.
    func check(_ condition: Bool, or counter: WritableKeyPath<EndpointStatistics, UInt64>) -> Bool {
        if !condition { statistics[keyPath: counter] += 1 }
        return condition
    }

    /// Passes a parsed message on, and counts a malformed one.
    func parsed<Message>(_ message: Message?) -> Message? {
        check(message != nil, or: \.malformed) ? message : nil
    }

    /// Queues a packet of the endpoint's own frames, and returns its number if the keys could seal it.
    @discardableResult
    func send(
        _ frames: [Frame],
        under keys: PairKeys,
        on path: NetworkPath,
        now: Instant
    ) -> UInt64? {
        var (plaintext, bytes): ([UInt8], [UInt8]) = ([], [])
        for frame in frames { frame.encode(into: &plaintext) }
        while plaintext.count < 1008, plaintext.count % 16 != 0 {
            plaintext.append(Frame.Kind.padding)
        }
        guard let number = keys.box.seal(plaintext.raw, into: &bytes, now: now) else { return nil }
        outbox.append((path, bytes))
        return number
    }

    /// Queues the responder's AUTH, followed by the refusal if there is one.
    func sendProof(under keys: PairKeys, now: Instant) {
        assert(!keys.isConfirmed)
        let refusal: [Frame] = keys.refusal.map { [.close($0.reason, text: $0.text)] } ?? []
        send([.authentication(keys.proof)] + refusal, under: keys, on: keys.path, now: now)
    }

    /// Wipes keys and frees their index, unless they still have to repeat a CLOSE.
    func release(_ keys: PairKeys, now: Instant) {
        keys.owner = nil
        guard keys.farewell == nil else { return }
        keys.box.traffic.sealing.close()
        keys.box.traffic.opening.close()
        indices.release(keys.index, now: now)
    }
}
