import MeshConsensus
import MeshWire

/// One state of a small room: its nodes, what is in flight, and what the checkers remember.
struct ExploredState {
    /// What can happen next.
    enum Choice: CustomStringConvertible {
        case deliver(Int, Message)
        case drop(Message)
        case timer(Int)
        case command(Int)
        case crash(Int)
        case restart(Int)

        var description: String {
            switch self {
            case .deliver(_, let message): "deliver \(message)"
            case .drop(let message): "drop \(message)"
            case .timer(let node): "timer n\(node)"
            case .command(let node): "command n\(node)"
            case .crash(let node): "kill n\(node)"
            case .restart(let node): "restart n\(node)"
            }
        }
    }

    /// A message in flight.
    struct Message: CustomStringConvertible {
        var sender: ProcessID
        var from: Int
        var to: Int
        var bytes: [UInt8]
        var hash: UInt64

        /// The code of the message, as the chapter's table has it.
        var code: UInt8 { bytes.first ?? 0 }

        var description: String {
            "n\(from)->n\(to) \(Self.names[code] ?? "message \(code)")"
        }

        private static let names: [UInt8: String] = [
            0x01: "BEACON", 0x02: "HB", 0x03: "HBACK", 0x04: "APPEND", 0x05: "ACK", 0x06: "NACK",
            0x07: "PROPOSE", 0x08: "REPLY", 0x09: "PROBE", 0x0a: "PROBEREQ", 0x0b: "PROBEACK",
            0x0c: "PROBENACK", 0x0d: "HEAD", 0x0e: "RELAY", 0x10: "PREVOTE", 0x11: "WOULD",
            0x12: "PREPARE", 0x13: "PROMISE",
            0x14: "REJECT", 0x15: "FETCH", 0x16: "ENTRIES", 0x17: "INSTALL", 0x18: "INSTALLED",
            0x19: "HANDOVER", 0x20: "JOIN", 0x21: "OFFER", 0x28: "MERGEOFFER", 0x2a: "BRANCH",
            0x2b: "MERGEEND",
        ]
    }

    /// Holds what cannot be copied by itself.
    private final class Holder {
        var consensus: Consensus<RegisterMachine>

        init(_ consensus: consuming Consensus<RegisterMachine>) { self.consensus = consensus }
    }

    private struct Node {
        /// Shared with the states this one came from until ``ExploredState/own(_:)``.
        var holder: Holder
        var process: ProcessID
        var life: Life
        var now: Instant
        /// A hash of everything it was given.
        var inputs: UInt64 = 0
        var sequence: UInt64 = 0
        /// The compare-and-set that waits for its answer.
        var waiting: [Ticket: (expected: UInt64, value: UInt64)] = [:]
        var applied = Position.zero

        mutating func submit(_ operation: RegisterMachine.Operation, to register: UInt64) -> Ticket?
        {
            sequence += 1
            let command = MeshConsensus.Command(
                type: 1,
                origin: Origin(process),
                sequence: sequence,
                payload: RegisterMachine.payload(operation, register: register),
                signature: []
            )
            return try? holder.consensus.submit(command, now: now)
        }
    }

    /// `nil` once crashed.
    private var nodes: [Node?] = []
    /// What each node has stored; a write takes no time.
    private var disks: [StoredState] = []
    private let options: Explorer.Options
    private var flight: [Message] = []
    private var crashes = 0
    private var commands = 0
    private var epochs = EpochUniqueness()
    private var monotonicity = Monotonicity()
    private var prefix = AgreedPrefix()
    private var registers = RegisterHistory()

    private static let register: UInt64 = 1

    /// A room that has formed; `nil` if it does not within a second.
    init?(_ options: Explorer.Options) {
        self.options = options
        let zero = Instant.zero + .seconds(1)
        for index in 0..<options.nodes {
            nodes.append(Self.node(Life(node: index, incarnation: 1), options, zero))
            disks.append(StoredState())
        }
        let processes = nodes.compactMap { $0?.process }
        for index in nodes.indices {
            for process in processes where process != processes[index] {
                nodes[index]?.holder.consensus.reachable(process, now: zero)
            }
        }
        nodes[0]?.holder.consensus.create(now: zero)
        for index in nodes.indices.dropFirst() {
            nodes[index]?.holder.consensus.join(via: processes[0], now: zero)
        }
        var time = zero
        let end = zero + .seconds(1)
        while !isFormed {
            guard time < end else { return nil }
            time += .milliseconds(5)
            for index in nodes.indices {
                nodes[index]?.now = time
                nodes[index]?.holder.consensus.advance(to: time)
            }
            for index in nodes.indices { _ = try? drain(index) }
            while let message = flight.first {
                flight.removeFirst()
                receive(message)
                guard (try? drain(message.to)) != nil else { return nil }
            }
        }
    }

    private var isFormed: Bool {
        nodes.allSatisfy { node in
            guard let holder = node?.holder else { return false }
            return holder.consensus.isUsable && holder.consensus.view?.members.count == nodes.count
                && holder.consensus.view?.hasServers == (options.members == .servers)
                && holder.consensus.applied == nodes[0]?.holder.consensus.applied
        }
    }

    /// Parts a node from the states this one came from, before it is given anything.
    private mutating func own(_ index: Int) {
        guard let holder = nodes[index]?.holder else { return }
        nodes[index]?.holder = Holder(holder.consensus.copy())
    }

    private static func node(_ life: Life, _ options: Explorer.Options, _ now: Instant) -> Node {
        let process = process(life, isDurable: options.members != .ephemeral)
        var configuration = ConsensusConfiguration(room: .zero)
        configuration.heartbeat = .milliseconds(200)
        configuration.detection = .milliseconds(450)
        configuration.detectionPair = .milliseconds(450)
        let consensus = Consensus(
            simulating: process,
            configuration: configuration,
            ability: Member.ability(
                of: process,
                isServer: options.members == .servers && life.node > 0
            ),
            machine: RegisterMachine(planted: planted(in: life.node, options)),
            seed: 1,
            now: now
        )
        return Node(holder: Holder(consensus), process: process, life: life, now: now)
    }

    private static func planted(in index: Int, _ options: Explorer.Options) -> PlantedBug? {
        options.planted == .divergentState && index > 0 ? nil : options.planted
    }

    // MARK: Choices

    /// Names the state: equal names, equal futures.
    var name: UInt64 {
        SipHash.hash(words: nodes.map { $0?.inputs ?? 0 } + flight.map(\.hash))
    }

    func choices(_ options: Explorer.Options) -> [Choice] {
        var choices: [Choice] = []
        for (place, message) in flight.prefix(4).enumerated() {
            choices.append(.deliver(place, message))
        }
        let live = nodes.indices.filter { nodes[$0] != nil }
        for index in live { choices.append(.timer(index)) }
        if commands < options.commands {
            for index in live { choices.append(.command(index)) }
        }
        if crashes < options.crashes, live.count > 1 {
            for index in live { choices.append(.crash(index)) }
        }
        if options.members != .ephemeral {
            for index in nodes.indices where nodes[index] == nil { choices.append(.restart(index)) }
        }
        // Never delivered is as good as lost, but for those that stand behind in the window.
        if flight.count > 4 { choices.append(.drop(flight[0])) }
        return choices
    }

    /// Does one thing, checks the node that it concerned, and answers what was seen of it.
    mutating func take(_ choice: Choice) throws(Violation) -> [Observation] {
        switch choice {
        case .deliver(let place, let message):
            own(message.to)
            flight.remove(at: place)
            receive(message)
            return try drain(message.to)
        case .drop:
            flight.removeFirst()
            return []
        case .timer(let index):
            own(index)
            fire(index)
            return try drain(index)
        case .command(let index):
            own(index)
            commands += 1
            submit(index)
            return try drain(index)
        case .crash(let index):
            crashes += 1
            nodes[index] = nil
            flight.removeAll { $0.to == index }
            return []
        case .restart(let index):
            try restart(index)
            return try drain(index)
        }
    }

    private mutating func restart(_ index: Int) throws(Violation) {
        let now: Instant = Instant.zero + .seconds(1)
        let life: Life = Life(node: index, incarnation: UInt32(crashes) + 1)
        var node: Node = Self.node(life, options, now)
        // Its future depends on what its predecessor has stored.
        node.inputs = ConsensusProcess.digest(disks[index].header).words.0 ^ node.process.tag
        let planted: PlantedBug? = Self.planted(in: index, options)
        if let state = try RecoveredState(registers: disks[index], planted: planted) {
            node.holder.consensus.recover(state, within: .seconds(2), now: now)
        }
        for other in nodes.indices {
            own(other)
            guard let peer = nodes[other] else { continue }
            note(node.process.tag, to: other)
            peer.holder.consensus.reachable(node.process, now: peer.now)
            node.holder.consensus.reachable(peer.process, now: now)
            node.holder.consensus.join(via: peer.process, now: now)
        }
        nodes[index] = node
    }

    private mutating func receive(_ message: Message) {
        guard let now = nodes[message.to]?.now else { return }
        note(message.hash, to: message.to)
        nodes[message.to]?.holder.consensus.receive(
            message.bytes.raw,
            from: message.sender,
            now: now
        )
    }

    private static func process(_ life: Life, isDurable: Bool) -> ProcessID {
        let index: Int = life.node
        let kind: ProcessKind = isDurable ? .durable(store: 0) : .ephemeral
        var identity = [UInt8](repeating: 0, count: 32)
        identity[31] = UInt8(index + 1)
        return ProcessID(
            nodeID: NodeID(identity) ?? .zero,
            incarnation: kind.incarnation(random: UInt64(life.incarnation) << 32),
            tag: UInt64(index + 1) << 56 | UInt64(life.incarnation)
        )
    }

    private mutating func fire(_ index: Int) {
        note(1, to: index)
        guard let now = nodes[index]?.now else { return }
        nodes[index]?.now = now + Explorer.step
        nodes[index]?.holder.consensus.advance(to: now + Explorer.step)
    }

    /// Every node expects the present number: at most one of those in a view can have its way.
    private mutating func submit(_ index: Int) {
        note(2, to: index)
        guard var node = nodes[index] else { return }
        let expected = node.holder.consensus.machine.value(Self.register)
        let value = UInt64(commands * 64 + (index + 1) * 8)
        if let ticket = node.submit(.compareAndSet(expected: expected, value), to: Self.register) {
            node.waiting[ticket] = (expected, value)
        }
        // Every other command is signed in a batch.
        if commands % 2 == 1 { _ = node.submit(.add(1), to: Self.register + 1) }
        nodes[index] = node
    }

    private mutating func note(_ input: UInt64, to index: Int) {
        let inputs: UInt64 = SipHash.hash(words: [nodes[index]?.inputs ?? 0, input])
        nodes[index]?.inputs = inputs
    }

    // MARK: What a node says

    private mutating func drain(_ index: Int) throws(Violation) -> [Observation] {
        guard var node = nodes[index] else { return [] }
        var output = ConsensusOutput()
        _ = node.holder.consensus.poll(into: &output)
        while !output.writes.isEmpty {
            let write: StorageWrite = output.writes.removeFirst()
            disks[index].apply(write)
            node.holder.consensus.finishWrite(write.id, .stored, now: node.now)
            _ = node.holder.consensus.poll(into: &output)
        }
        let misacknowledged = output.messages.lazy
            .compactMap { Acknowledgments.epoch(of: $0.bytes) }
            .first { $0 < node.holder.consensus.promised }
        for message in output.messages { send(message, from: node) }
        for case .completed(let ticket, .success(let completion)) in output.events {
            guard let (expected, value) = node.waiting.removeValue(forKey: ticket) else { continue }
            var reader = ByteReader(completion.result.raw)
            guard let before = try? reader.read(UInt64.self), before == expected else { continue }
            try registers.succeed(
                expected: expected,
                value: value,
                at: completion.position,
                holders: []
            )
        }
        let isNew = node.applied != node.holder.consensus.applied
        node.applied = node.holder.consensus.applied
        nodes[index] = node
        let seen = Observation(
            node.holder.consensus,
            tag: node.process.tag,
            life: node.life,
            hashingState: isNew
        )
        if let misacknowledged {
            try Acknowledgments().check(
                misacknowledged,
                promised: seen.promised,
                by: seen.life
            )
        }
        try epochs.check(seen)
        try monotonicity.check(seen)
        try prefix.check(seen)
        return [seen]
    }

    /// What is sent anew takes the place of what it repeats: the older one is lost.
    private mutating func send(_ message: OutgoingMessage, from node: Node) {
        let index: Int = node.life.node
        let to = Int(message.to.tag >> 56) - 1
        guard nodes.indices.contains(to), nodes[to]?.process == message.to else { return }
        let hash: UInt64 = SipHash.hash(words: [UInt64(index), UInt64(to)], suffix: message.bytes)
        let sent = Message(
            sender: node.process,
            from: index,
            to: to,
            bytes: message.bytes,
            hash: hash
        )
        flight.removeAll { $0.from == index && $0.to == to && $0.code == sent.code }
        flight.append(sent)
    }
}
