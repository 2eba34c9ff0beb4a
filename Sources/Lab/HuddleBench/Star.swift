import Huddle
import HuddleClient
import HuddleConsole
import MeshCrypto
import MeshNet
import MeshTransport
import MeshWire

/// One end in the middle and others around it, each on a socket of its own.
struct Star {
    let hub: SocketEndpoint
    let peers: [SocketEndpoint]
    /// The hub's channel to each peer that is connected.
    private(set) var channels: [(peer: NodeID, number: ChannelNumber)] = []
    /// Messages that came to the peers.
    private(set) var arrived = 0
    private var received = ReceiveBatch()

    init(peers count: Int) throws {
        var secrets = SystemSecrets()
        let room = RoomSecret(from: &secrets)
        hub = try SocketEndpoint(bind: SocketAddress(127, 0, 0, 1, port: 0), room: room)
        peers = try (0..<count).map { place in
            // Each has an address of its own, as strangers have: what one source may cost is bounded.
            let address = SocketAddress(127, 78, 0, UInt8(place + 1), port: 0)
            return try SocketEndpoint(bind: address, room: room)
        }
    }

    init(peers count: Int, connectingWithin patience: Duration) throws {
        try self.init(peers: count)
        dial()
        try connect(within: patience)
    }

    func dial() {
        let now = SystemClock.now()
        let target = DialTarget.member(address: hub.address, expected: hub.use { $0.nodeID })
        for peer in peers {
            peer.use { _ = $0.dial(target, now: now) }
            peer.flush(now)
        }
    }

    mutating func connect(within patience: Duration) throws {
        let count = peers.count
        try run(within: patience) { $0.channels.count == count }
    }

    /// Gives the hub a message for each peer, so many times in one turn.
    func send(_ message: [UInt8], times: Int = 1, lane: Lane = .reliable) {
        let now = SystemClock.now()
        let options = SendOptions(lane: lane, reportsOutcome: false)
        hub.use { hub in
            for (peer, channel) in channels {
                for _ in 0..<times {
                    // What is refused does not arrive, which is what is counted.
                    _ = try? hub.send(message, on: channel, to: peer, options: options, now: now)
                }
            }
        }
        hub.flush(now)
    }

    /// Drives all ends until `isEnough`.
    mutating func run(within patience: Duration, until isEnough: (Star) -> Bool) throws {
        let limit = SystemClock.now() + patience
        let all = [hub] + peers
        let descriptors = all.map(\.descriptor)
        while !isEnough(self) {
            var now = SystemClock.now()
            guard now < limit else { throw Failure("failed", "a peer did not answer") }
            let due = all.compactMap(\.deadline).min() ?? limit
            let ready = waitReadable(descriptors, until: min(due, limit))
            now = SystemClock.now()
            for (place, end) in all.enumerated()
            where ready[place] || (end.deadline ?? limit) <= now {
                now = end.receive(into: &received)
                takeEvents(of: end, isHub: place == 0)
                end.flush(now)
                takeEvents(of: end, isHub: place == 0)
            }
        }
    }

    private mutating func takeEvents(of end: SocketEndpoint, isHub: Bool) {
        var connected: [NodeID] = []
        var count = 0
        end.takeEvents { event in
            switch event {
            case .connected(let found): connected.append(found.peer)
            case .connection(_, .received): count += 1
            default: break
            }
        }
        arrived += count
        guard isHub else { return }
        for peer in connected {
            let number = hub.use { try? $0.openChannel(to: peer, name: [1], class: .normal) }
            if let number { channels.append((peer, number)) }
        }
    }
}
