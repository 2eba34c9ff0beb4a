package import MeshConsensus
package import MeshCrypto
package import MeshSession
package import MeshTransport
package import MeshWire

/// What an engine is told at its start.
package struct EngineConfiguration: Sendable {
    /// What other members see, to be signed yet.
    package var profile: MemberProfile
    /// The key of the person behind the node, who is shown by it; `nil` for nobody.
    package var person: Identity?
    /// Random, new at each start; a node never repeats one.
    package var incarnation: UInt64
    /// Of the chance that needs no secrecy: jitter, staggering.
    package var seed: UInt64
    /// Whether this machine has AES in hardware; asked once, outside.
    package var hardwareAES: Bool
    /// The UDP port of the data socket, which beacons announce.
    package var dataPort: UInt16
    /// Unix time at the clock's origin, in seconds: what beacons tell the time by.
    package var unixOrigin: Int64 = 0
    /// Whether a durable node offers itself as one of the room's servers.
    package var isServer: Bool = false
    /// What the process keeps when it ends; the number of a durable one's store is ignored.
    package var kind: ProcessKind = .ephemeral
    /// Whether the secret of a room created here admits any key; for tests and experiments.
    package var createsOpenRooms: Bool = false
    /// Whether the identity and the room's secrets are kept out of swap.
    package var locksSecrets: Bool = false

    /// The transport's limits and times.
    package var endpoint = EndpointConfiguration()
    /// How much of the past the room's parts remember; the same on all members.
    package var retention: RetentionLimits = .standard
    /// Whether the node joins sessions for clients, and so leaves the host's role to others.
    package var declinesHosting: Bool = false
    /// Adapts the consensus of a room, whose identifier stands in it already.
    package var consensus: @Sendable (inout ConsensusConfiguration) -> Void = { _ in }
    /// Checks the signatures of commands, log heads and relayed messages.
    package var verifier: any SignatureVerifier = Ed25519Verifier()

    /// How long a typed code or a link is tried before `notFound` (`10-security.md` §7).
    package var joinTimeout: Duration = .seconds(10)
    /// How long an admitted guest may take to become a member.
    package var admissionTimeout: Duration = .seconds(15)
    /// How long a node that comes back looks for members before it goes on alone.
    ///
    /// Beacons are sent every 200 ms then, so a room in reach is found well within.
    package var resumeWindow: Duration = .milliseconds(2500)
    /// How long an absent participant is kept (`30-consensus.md` §5).
    package var grace: Duration = Limits.grace
    /// How long a session lives that nobody joins (`40-groupactivities.md` §4).
    package var unjoinedLifetime: Duration = .seconds(60)

    /// Returns an incarnation of the configured kind; a durable one names a new store.
    func incarnation(random: UInt64) -> UInt64 {
        guard case .durable = kind else { return kind.incarnation(random: random) }
        return ProcessKind.newStore(random: random).incarnation(random: random)
    }

    package init(
        displayName: String = "",
        incarnation: UInt64,
        seed: UInt64,
        hardwareAES: Bool = false,
        dataPort: UInt16
    ) {
        profile = MemberProfile(name: displayName)
        self.incarnation = incarnation
        self.seed = seed
        self.hardwareAES = hardwareAES
        self.dataPort = dataPort
        endpoint.reservesInvites = true
    }
}
