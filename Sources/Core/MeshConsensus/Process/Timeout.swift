import MeshWire

/// Every timeout of consensus that ``ConsensusConfiguration`` does not set.
///
/// A `Timeout` is its length on a LAN plus a multiple of the *slack*: the time by which a link's round
/// trip and its peer's disk exceed those of a LAN. The constants of type `Duration` do not scale.
struct Timeout: Sendable {
    private let base: Int64
    private let multiplier: Int64
    private let divisor: Int64

    private init(_ milliseconds: Int64, slack multiplier: Int64 = 1, over divisor: Int64 = 1) {
        (base, self.multiplier, self.divisor) = (milliseconds * 1_000_000, multiplier, divisor)
    }

    func duration(slack: Duration) -> Duration {
        .nanoseconds(nanoseconds(slack: slack.wholeNanoseconds))
    }

    func nanoseconds(slack: Int64) -> Int64 { base + slack * multiplier / divisor }

    // MARK: Timers

    /// The interval at which timers run while a view changes, and after input.
    static let tick: Duration = .milliseconds(5)
    static let shortestTick: Duration = .milliseconds(1)
    /// The ages given to events that have not happened, or are to be disregarded.
    static let overdue: Duration = .seconds(1)
    static let longAgo: Duration = .seconds(10)
    static let expired: Duration = .seconds(60)
    /// The period of rate limits, and of signed heads.
    static let period: Duration = .seconds(1)

    // MARK: Links

    /// The round-trip timeout that the fixed part of every timeout covers.
    static let coveredRoundTrip: Duration = .milliseconds(40)
    static let shortestRoundTrip: Duration = .milliseconds(5)
    static let longestRoundTrip: Duration = .seconds(4)
    /// The silence after which a peer's slack no longer counts.
    static let slackLifetime: Timeout = Timeout(1000, slack: 2)
    /// The silence after which a link is reported as shaky, and retransmissions slow down.
    static let shaky: Duration = .milliseconds(150)
    /// How long after bulk data a heartbeat may be queued behind it, and the delay allowed for that.
    static let bulkLifetime: Duration = .milliseconds(150)
    static let bulkAllowance: Duration = .milliseconds(700)
    static let relayRetry: Duration = .milliseconds(100)
    /// How long a peer's report that it does not hear this process holds.
    static let relayHold: Duration = .milliseconds(250)

    // MARK: Failure detection

    /// The least time between the first probe and a suspicion.
    static let probing: Duration = .milliseconds(150)
    static let probeBurst: Timeout = Timeout(10, over: 8)
    static let probeRetry: Timeout = Timeout(25, over: 8)
    static let silentTick: Timeout = Timeout(5, over: 16)
    static let promisedTick: Timeout = Timeout(20, over: 16)
    static let randomProbe: ClosedRange<Duration> = .milliseconds(180)...(.milliseconds(220))
    /// A link that was heard within this time needs no random probe.
    static let knownLink: Duration = .milliseconds(250)
    static let indirectProbe: Timeout = Timeout(60)
    /// How long indirect probes keep a follower from suspecting its leader.
    static let vouching: Timeout = Timeout(1000, slack: 4)
    /// A follower votes for others this long before it would suspect its leader itself.
    static let leaseMargin: Duration = .milliseconds(100)
    static let slowHeartbeatMargin: Duration = .milliseconds(50)
    /// How long, besides a round trip, probes may go unanswered after a leader's port was reported closed.
    static let closedPort: Duration = .milliseconds(10)
    static let closedPortProbe: Timeout = Timeout(4, over: 8)
    /// A member that is heard this soon after its eviction was suspected falsely.
    static let falseSuspicion: Duration = .seconds(10)
    static let cautionLifetime: Duration = .seconds(300)

    // MARK: Election

    static let longestStagger: Duration = .milliseconds(60)
    /// The ranks that each add slack to a pause; with all 64, one slow link would make it minutes long.
    static let slackRanks: Int = 6
    /// How far a link's slack may exceed a multiple of the median before it counts as an outlier.
    static let slackSpread: Duration = .milliseconds(250)
    static let electionResend: Timeout = Timeout(12, over: 8)
    /// How long a pre-vote, a promise and the promise of a non-member are awaited from a silent peer.
    static let prevote: Duration = .milliseconds(80)
    static let promise: Duration = .milliseconds(100)
    static let outsidePromise: Duration = .milliseconds(60)
    /// The same from a peer that is heard meanwhile; also the least wait for a promised view.
    static let slowVote: Duration = .milliseconds(300)
    static let installMargin: Duration = .milliseconds(100)
    /// How long a process that granted a pre-vote postpones its own campaign.
    static let courtesy: Timeout = Timeout(100, slack: 2)
    static let deniedPrevote: Duration = .milliseconds(50)
    static let rejectionJitter: Duration = .milliseconds(15)
    static let vetoedAdoption: Duration = .milliseconds(500)
    /// How long after a person's request an adoption that has failed is tried again.
    static let adoption: Duration = .seconds(3)
    /// Doubles with each attempt that finds no quorum.
    static let electionBackOff: Duration = .milliseconds(25)
    static let logFetch: Timeout = Timeout(300, slack: 6)
    static let logFetchResend: Timeout = Timeout(20, over: 2)
    /// How long a final command or read waits for the primary side.
    static let primaryWait: Duration = .seconds(3)

    // MARK: Replication

    static let firstInstallResend: Duration = .milliseconds(12)
    static let longestInstallResend: Duration = .milliseconds(100)
    static let largeInstallResend: Timeout = Timeout(2000)
    /// How long a new view waits for non-members to install it, and before it counts as stuck.
    static let viewCommit: Timeout = Timeout(1000, slack: 2)
    /// How long a member may go without progress before it has installed the view.
    static let memberInstall: Timeout = Timeout(4000, slack: 2)
    /// The most that a large INSTALL adds to that, and a large entry to a catch-up's timeout.
    static let longestInstall: Duration = .seconds(55)
    static let longestHeartbeatGap: Duration = .milliseconds(150)
    static let silentResend: Duration = .milliseconds(20)
    static let gapReport: Duration = .milliseconds(2)
    /// How long the commit of the leader's own write waits for an append to carry it.
    static let commitHold: Duration = .milliseconds(1)
    static let shortestRequestRetry: Duration = .milliseconds(20)
    static let longestRequestRetry: Timeout = Timeout(240, slack: 4)
    static let leaderReadRetry: Duration = .milliseconds(60) + .nanoseconds(1)

    // MARK: Joining and leaving

    static let joinRetry: Duration = .milliseconds(200)
    static let redirectRetry: Duration = .milliseconds(100)
    /// How long a catch-up may stall: before the first offer, later, and into a promised view.
    static let offer: Timeout = Timeout(600, slack: 6)
    static let learning: Timeout = Timeout(2000, slack: 6)
    static let installing: Timeout = Timeout(1500, slack: 6)
    static let fetchResend: Timeout = Timeout(50, over: 2)
    static let chunkResend: Timeout = Timeout(150, over: 2)
    /// Doubles with each repeated request for the same entries.
    static let repeatedFetch: Duration = .milliseconds(30)
    /// How often a slow download of pages tells its source that it goes on.
    static let pageProgress: Duration = .milliseconds(250)
    static let snapshotLifetime: Duration = .seconds(10)
    static let learnerLifetime: Timeout = Timeout(2000, slack: 2)
    static let challengeProbe: Duration = .milliseconds(20)
    static let challenge: Timeout = Timeout(60)
    static let challengeLifetime: Timeout = Timeout(5000)
    /// How long a process waits for a view that lists it, after it has learned the log.
    static let admission: Duration = .seconds(1)
    static let leave: Timeout = Timeout(1000, slack: 3)
    static let leaveCommit: Timeout = Timeout(300, slack: 3)
    static let leaveResend: Timeout = Timeout(40, over: 4)
    static let dismissal: Timeout = Timeout(200)
    static let handover: Timeout = Timeout(150, slack: 2)
    static let handoverResend: Timeout = Timeout(15, over: 4)
    /// How long a successor waits for its connections to new members; less than ``leave``.
    static let handoverConnection: Duration = .milliseconds(750)
    /// The silence after which a follower is no candidate for a handover.
    static let successor: Timeout = Timeout(150)

    // MARK: Merging

    /// How long a new connection gets beacons quickly, and their interval.
    static let newLink: Duration = .seconds(3)
    static let quickBeacon: Duration = .milliseconds(200)
    /// The silence after which beacons become rare.
    static let staleLink: Duration = .seconds(600)
    /// The least time between two answers to a process outside the view.
    static let foreignAnswer: Duration = .milliseconds(100)
    static let mergeResend: Timeout = Timeout(40, over: 4)
    static let largeOfferResend: Timeout = Timeout(600, over: 4)
    static let offerEcho: Duration = .milliseconds(10)
    static let branchKeepAlive: Duration = .milliseconds(300)
    /// How long a negotiation may stall: undecided, with a large offer or won, and lost.
    static let negotiation: Duration = .milliseconds(400)
    static let slowNegotiation: Duration = .seconds(1)
    static let branchHandover: Duration = .milliseconds(700)
    /// What each 100 bytes of a branch add to that.
    static let branchTransfer: Duration = .milliseconds(1)
    static let longestNegotiation: Duration = .seconds(40)
    /// What a branch that is still arriving adds to that; enough for the largest one at 250 kbit/s.
    static let longestHandover: Duration = .seconds(600)
    static let longestNegotiationSlack: Duration = .seconds(60)
    /// Doubles with each failed negotiation.
    static let mergeBackOff: Duration = .milliseconds(60)
    static let shortestBusyBackOff: Duration = .milliseconds(30)
    static let longestBusyBackOff: Timeout = Timeout(120, slack: 2)
    /// How often a leader that is planning a merge tells those who wait for its view.
    static let planning: Duration = .milliseconds(40)
    /// How often a leader that rehearses a merge tells the losing members how far it is.
    static let preparationNotice: Duration = .milliseconds(250)
    /// The silence after which a rehearsal gives way to another, and after which it ends.
    static let stalledPreparation: Duration = .seconds(2)
    static let abandonedPreparation: Duration = .seconds(30)
    /// The silence after which a rehearsal goes on without a member of the losing view.
    static let preview: Timeout = Timeout(1000, slack: 4)
    /// A batch of staged pages that commits within this time may be followed by a larger one.
    static let stagedBatch: Duration = .milliseconds(50)
    /// How long fetched pages wait for the next attempt.
    static let cachedPages: Duration = .seconds(600)
    static let pendingBranchOffer: Timeout = Timeout(500, slack: 6)

    // MARK: Storage

    static let writeRetry: Duration = .milliseconds(250)
    /// What each byte of the failed write adds to that, and the most that all of them add.
    static let retriedByte: Duration = .microseconds(1)
    static let longestWriteRetry: Duration = .seconds(20)
    /// How long a new commit index waits for another write to carry it to the disk.
    static let commitWrite: Duration = .milliseconds(500)
    /// A write below the first is fast; peers are told of one between the other two.
    static let fastWrite: Duration = .milliseconds(2)
    static let slowWrite: Duration = .milliseconds(32)
    static let slowestWrite: Duration = .seconds(4)
    /// How long a write may take before its process steps aside.
    static let hungWrite: Duration = .seconds(5)
    /// A longer write is a stall, and not the disk's usual speed.
    static let stalledWrite: Duration = .milliseconds(640)
    /// The least time for which a slow write is remembered.
    static let slowWriteLifetime: Duration = .seconds(5)
    /// How long a peer's report of its disk's delay counts.
    static let diskReportLifetime: Timeout = Timeout(5000)
    /// How long the part of it above ``stalledWrite`` counts; a peer whose disk is still stalled repeats it.
    static let stallReportLifetime: Duration = .seconds(2)
    /// How long a restarted process looks for the others before its first campaign.
    static let discovery: Duration = .milliseconds(300)
    static let recoveryRetry: ClosedRange<Duration> = .milliseconds(40)...(.milliseconds(160))
    /// A restarted process starts no branch while a snapshot arrives with pauses shorter than this.
    static let recoveryDownload: Duration = .seconds(1)
    /// The most that this adds to its wait; it then works alone, and fetches the rest in the background.
    static let longestRecoveryDownload: Duration = .seconds(3)
}

extension Instant {
    /// The first instant after this one.
    var next: Instant { Instant(nanoseconds: nanoseconds + 1) }
}
