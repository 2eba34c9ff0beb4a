import MeshWire

/// The timeouts of failure detection, which depend on the view's size and on each link's history.
struct DetectionTimes {
    /// The time between the heartbeats that all members get.
    let heartbeat: Duration
    /// The time between the heartbeats, or their answers, that this process expects.
    private let expected: Duration
    /// The silence after which a member is suspected on a LAN.
    private let base: Duration
    private let isPair: Bool
    private let maximum: Duration
    /// The silence after which a follower of a large view votes for others, if it has a shorter one.
    private let slowLease: Duration?
    private let peers: PeerTable
    private let now: Instant

    init(_ context: borrowing Context) {
        let shortest: Duration = context.configuration.heartbeat
        let detection: Duration = context.configuration.detection
        let count: Int = context.view?.members.count ?? 1
        heartbeat = count <= 16 ? shortest : shortest * (count <= 32 ? 2 : 4)
        let isSuccessor: Bool = context.view?.isFastSuccessor(context.me.tag) == true
        expected = isSuccessor ? shortest : heartbeat
        isPair = count <= 2
        let pair: Duration = context.configuration.detectionPair
        base = isPair ? pair : max(detection, expected * 3 / 2 + Timeout.probing)
        (maximum, peers, now) = (context.configuration.detectionMaximum, context.peers, context.now)
        let isHealthy: Bool = peers.health == 0
        // A follower that seldom hears the leader believes the successors, which have probed it.
        slowLease =
            expected > shortest && isHealthy
            ? max(detection - Timeout.leaseMargin, expected) + Timeout.slowHeartbeatMargin : nil
    }

    /// The silence after which the most distant peer is suspected.
    var longest: Duration {
        let isQueued: Bool = peers.all.indices.contains {
            peers.all[$0].detector.isQueued(now: now)
        }
        return scaled(by: 1) + peers.largestSlack * 2 + (isQueued ? Timeout.bulkAllowance : .zero)
    }

    /// The silence of its leader during which a follower refuses to vote for others.
    var lease: Duration { slowLease ?? scaled(by: 1) - Timeout.leaseMargin }

    /// Returns the silence after which a peer is probed.
    func probing(_ link: Link) -> Duration {
        expected * 3 / 2 + (link.networkSlack(now: now) + link.detector.queueAllowance(now: now))
            / 2
    }

    /// Returns the silence after which a peer is suspected.
    func suspicion(_ link: Link) -> Duration {
        scaled(by: link.detector.caution(now: now)) + link.timer.slack * 2
            + link.detector.queueAllowance(now: now)
    }

    /// Returns how long a peer whose port was reported closed has to answer, directly or through a helper.
    ///
    /// A pair waits longer, because no third member can refuse the pre-vote.
    func confirmation(_ link: Link) -> Duration {
        (Timeout.closedPort + link.timer.timeout) * ((isPair ? 2 : 1) + peers.health)
            + link.detector.queueAllowance(now: now)
    }

    private func scaled(by caution: Double) -> Duration {
        let factor: Double = caution * Double(1 + peers.health)
        guard factor > 1 else { return base }
        return min(.nanoseconds(Int64(Double(base.wholeNanoseconds) * factor)), maximum)
    }
}

extension View {
    /// Returns whether a member is one of the first three successors, which get every heartbeat.
    func isFastSuccessor(_ tag: UInt64) -> Bool {
        tags.lazy.filter { $0 != epoch.proposer }.prefix(3).contains(tag)
    }
}
