import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshFaults
import MeshSession
import MeshWire
import Testing

/// Engines on a network with a fixed delay, virtual time and no loss: the smallest whole world.
///
/// The faults live in `MeshSimulator`; here the contract and the composition are looked at.
final class EngineWorld {
    final class Node {
        var engine: Engine
        var address: SocketAddress
        var deadline: Instant?
        var events: [Event] = []
        let readers = ChannelReaders()

        init(engine: consuming Engine, address: SocketAddress) {
            self.engine = engine
            self.address = address
        }
    }

    var now: Instant { network.schedule.now }
    private(set) var nodes: [Node] = []
    /// Every datagram sent so far, in order.
    private(set) var sent: [(from: Int, to: Destination, bytes: [UInt8])] = []
    var wire: [[UInt8]] { sent.map(\.bytes) }
    var network: VirtualNetwork<(from: SocketAddress, to: Int, bytes: [UInt8])>
    /// The person behind every node, if any.
    private let person: Identity?
    /// Whether the nodes have disks, whose writes succeed at once.
    private let isDurable: Bool
    /// The part of datagrams that the network loses.
    var loss = 0.0 {
        didSet {
            var conditions: LinkConditions = LinkConditions()
            conditions.loss = .independent(loss)
            network.faults.setAll(conditions)
        }
    }
    /// Whether a datagram from one node to another passes.
    var passes: (Int, Int) -> Bool = { _, _ in true }
    var hasMulticast = true
    /// Modifies each datagram in flight.
    var alter: (inout [UInt8]) -> Void = { _ in }

    init(
        nodes count: Int,
        seed: UInt64 = 1,
        delay: Duration = .milliseconds(1),
        person: Identity? = nil,
        isDurable: Bool = false
    ) {
        self.person = person
        self.isDurable = isDurable
        network = VirtualNetwork(seed: seed, start: .zero + .seconds(1), isOrdered: true)
        network.latency = delay
        for number in 0..<count { addNode(number, seed: seed) }
    }

    func addNode(_ number: Int, seed: UInt64) {
        var secrets = SeededSecrets(seed: seed &* 1000 &+ UInt64(number))
        let identity = Identity(from: &secrets)
        let address: SocketAddress = SocketAddress(node: nodes.count)
        var configuration = EngineConfiguration(
            displayName: "node \(number)",
            incarnation: secrets.word(),
            seed: seed &* 77 &+ UInt64(nodes.count),
            dataPort: address.port
        )
        configuration.person = person
        if isDurable { configuration.kind = .durable(store: 0) }
        configuration.unixOrigin = 1_700_000_000
        let engine = Engine(
            configuration: configuration,
            identity: identity,
            secrets: secrets,
            now: now
        )
        nodes.append(Node(engine: engine, address: address))
        drive(nodes.count - 1)
    }

    /// Steps 4 and 5 of the loop.
    func drive(_ index: Int) {
        let node = nodes[index]
        var batch = DatagramBatch()
        node.deadline = node.engine.poll(now: now, into: &batch)
        let events = node.engine.events.removeAll()
        node.events.append(contentsOf: events)
        for entry in batch.entries {
            var bytes = batch.bytes(of: entry)
            sent.append((index, entry.destination, bytes))
            alter(&bytes)
            guard hasMulticast || entry.destination != .discovery else { continue }
            entry.destination.forEachNode(
                of: nodes.count,
                from: index,
                address: { nodes[$0].address },
                { to in
                    guard passes(index, to) else { return }
                    network.send(bytes, from: index, to: to) { (node.address, to, $0) }
                }
            )
        }
        for report in node.readers.consume(events, now: now) {
            command(index, .messaging(.report(report)))
        }
        for case .store(let write) in events { command(index, .stored(write.id, .stored)) }
    }

    func command(_ index: Int, _ command: MeshEngine.Command) {
        nodes[index].engine.handle(.command(command), now: now)
        drive(index)
    }

    /// Gives a node another address.
    func move(_ index: Int) {
        let lost = nodes[index].address.with(port: 0)
        nodes[index].address = SocketAddress(node: index, subnet: 1)
        command(index, .networkChanged(own: [nodes[index].address], lost: [lost]))
    }

    /// Lets virtual time pass.
    func run(_ duration: Duration) {
        _ = run(until: now + duration) { false }
    }

    /// Lets time pass until `condition` holds; whether it did within `limit`.
    func run(for limit: Duration = .seconds(20), until condition: () -> Bool) -> Bool {
        run(until: now + limit, condition)
    }

    private func run(until end: Instant, _ condition: () -> Bool) -> Bool {
        while !condition() {
            let timer = nodes.indices.filter { nodes[$0].deadline != nil }.min {
                (nodes[$0].deadline ?? .distantFuture) < (nodes[$1].deadline ?? .distantFuture)
            }
            let expiry = timer.flatMap { nodes[$0].deadline } ?? .distantFuture
            if let landed = network.schedule.pop(until: min(expiry, end))?.action {
                nodes[landed.to].engine.handle(
                    .datagram(landed.bytes.raw, from: landed.from),
                    now: now
                )
                drive(landed.to)
            } else if let timer, expiry <= end {
                nodes[timer].engine.handle(.timer, now: now)
                drive(timer)
            } else {
                return condition()
            }
        }
        return true
    }

    /// The first event of node `index` that `pick` finds something in.
    func first<Found>(_ index: Int, _ pick: (Event) -> Found?) -> Found? {
        nodes[index].events.lazy.compactMap(pick).first
    }

    func count(_ index: Int, _ predicate: (Event) -> Bool) -> Int {
        nodes[index].events.count(where: predicate)
    }
}

extension EngineWorld {
    /// Engines that are members of one room.
    static func room(
        _ count: Int,
        person: Identity? = nil,
        isDurable: Bool = false
    ) throws -> EngineWorld {
        let world = EngineWorld(
            nodes: count,
            person: person,
            isDurable: isDurable
        )
        world.command(0, .createRoom(1, name: "den", policy: .available))
        #expect(world.run { world.joined(0, 1) })
        for index in 1..<count {
            let request = RequestID(100 + index)
            world.command(0, .openInvite(request))
            world.command(
                index,
                .join(2, .code(try #require(world.code(of: request)), near: nil))
            )
            #expect(world.run { world.joined(index, 2) })
        }
        return world
    }
}
