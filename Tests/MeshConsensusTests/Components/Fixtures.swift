import MeshWire

@testable import MeshConsensus

/// The process with this tag; lower tags rank higher.
func peer(_ tag: UInt64) -> ProcessID {
    let node = NodeID([UInt8](repeating: UInt8(tag), count: 32)) ?? .zero
    return ProcessID(nodeID: node, incarnation: tag, tag: tag)
}

func command(_ sequence: UInt64, of tag: UInt64, level: WriteLevel = .majority) -> Command {
    Command(type: 1, level: level, origin: Origin(peer(tag)), sequence: sequence, payload: [1])
}

extension Inbound {
    init(_ message: Message, from tag: UInt64, in epoch: Epoch = .zero, flags: UInt16 = 0) {
        let header = MessageHeader(flags: flags, sender: tag, receiver: 0, epoch: epoch, roomTag: 0)
        self.init(message: message, header: header, sender: peer(tag))
    }
}

extension Context {
    /// The context of process `me` in a committed primary view of `1...count` that process 1 leads.
    static func fixture(
        me: UInt64,
        count: UInt64 = 3,
        machine: any StateMachine = Ledger()
    ) -> Context {
        var context = outsider(me, machine: machine)
        let start = Position(epoch: Epoch(counter: 1, proposer: 1), index: 1)
        let view = View(
            epoch: start.epoch,
            members: (1...count).map { Member(process: peer($0), ability: 0, joined: start) },
            start: start,
            startHash: context.log.chain.headHash,
            primary: true
        )
        context.log.promise(view.epoch)
        context.log.append(Entry(position: start, body: .view(view)))
        context.log.install(view, now: context.now)
        context.commitAll()
        context.become(me == 1 ? .leader : .member)
        context.isLeading = me == 1
        context.peers.leaderHasQuorum = true
        for tag in 1...count where tag != me { context.connect(tag) }
        _ = context.takeEvents()
        return context
    }

    /// The context of a process that knows the room and has an empty log.
    static func outsider(_ me: UInt64, machine: any StateMachine = Ledger()) -> Context {
        let now = Instant.zero + .seconds(100)
        var log = ReplicatedLog(
            owner: peer(me),
            machine: machine,
            digest: quickDigest,
            verify: { _ in true },
            now: now
        )
        log.start(genesis: log.genesis(of: .zero, policy: .available), policy: .available)
        let signing = Signing(
            sign: { _, _ in Array(repeating: 1, count: 64) },
            verify: { _, _, _, signature in signature.first == 1 }
        )
        return Context(
            configuration: ConsensusConfiguration(room: .zero),
            ability: 0,
            log: log,
            signing: signing,
            seed: 1,
            now: now
        )
    }

    mutating func connect(_ tag: UInt64) {
        peers.add(peer(tag), view: view, now: now)
        peers.update(tag) { [now] in $0.connect(peer(tag), now: now) }
    }

    mutating func hear(_ tag: UInt64) {
        peers.update(tag) { [now] in _ = $0.recordPacket(isDirect: true, now: now) }
    }

    mutating func pass(_ milliseconds: Int) { advance(to: now + .milliseconds(milliseconds)) }

    mutating func commitAll() {
        log.commit(through: log.head)
        while log.applyNext() != nil {}
    }

    /// Removes all output, and returns the messages.
    mutating func takeMessages() -> [(to: UInt64, message: Message)] {
        var output = ConsensusOutput()
        drain(into: &output)
        return output.messages.compactMap { sent in
            (try? Message.decode(sent.bytes.raw)).map { (sent.to.tag, $0.1) }
        }
    }

    /// Removes all output, and returns the messages as `kind>receiver`.
    mutating func takeSent() -> [String] {
        takeMessages().map { "\(kind(of: $0.message))>\($0.to)" }
    }

    /// Removes all output, and returns the kinds of the events.
    mutating func takeEvents() -> [String] {
        var output = ConsensusOutput()
        drain(into: &output)
        return output.events.map(kind)
    }
}

/// The name of an enumeration's case.
func kind<Value>(of value: Value) -> String {
    Mirror(reflecting: value).children.first?.label ?? "\(value)"
}
