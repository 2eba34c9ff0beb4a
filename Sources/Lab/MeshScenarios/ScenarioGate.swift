import MeshFaults
import MeshSimulator
import MeshWire

/// What a scenario does to single messages between the sender and the links.
struct ScenarioGate {
    /// Messages that vanish or wait.
    struct Rule {
        var types: [MessageType]
        var pattern: Scenario.LinkPattern
        var isHold: Bool
        /// Its number in the ledger.
        var fault: Int
    }

    /// Something to do once a node sends a message.
    struct Armed {
        var node: Int
        var trigger: Scenario.Trigger
        var action: FaultAction
        /// Its number in the ledger.
        var fault: Int
    }

    /// A datagram that waits for its release.
    struct Held {
        var bytes: [UInt8]
        var from: Int
        var to: Int
    }

    /// A message of which the newest is kept, so that it can be forged.
    struct Kept: Hashable {
        var type: MessageType
        var from: Int
    }

    var rules: [Rule] = []
    var armed: [Armed] = []
    var held: [Held] = []
    var newest: [Kept: [UInt8]] = [:]
    /// Whether anybody will ask for ``newest``.
    var keepsNewest = false
    /// What was armed and has come; carried out when the step is over.
    var fired: Armed?
    /// The node that stopped in the middle of a step, so that the rest of it is not sent.
    var muted: Int?
}

extension ScenarioRun {
    /// Whether a datagram reaches the links.
    func permits(_ bytes: [UInt8], from: Int, to: Int) -> Bool {
        if gate.muted == from, gate.fired != nil { return false }
        guard !gate.rules.isEmpty || !gate.armed.isEmpty || gate.keepsNewest,
            let code = Process.messageCode(in: bytes), let type = MessageType(rawValue: code)
        else { return true }
        if gate.keepsNewest { gate.newest[.init(type: type, from: from)] = bytes }
        if let place = gate.armed.firstIndex(where: {
            $0.node == from && $0.trigger.type == type && $0.trigger.to ?? to == to
        }), gate.fired == nil {
            let armed = gate.armed.remove(at: place)
            gate.fired = armed
            note(from, "\(armed.trigger.isAfter ? "sends" : "is about to send") \(type.name)")
            if !armed.trigger.isAfter {
                gate.muted = from
                return false
            }
        }
        var isHeld: Bool?
        for rule in gate.rules
        where rule.types.contains(type) && rule.pattern.matches(from, to) {
            // The first rule decides; a later one of the same kind has its effect too.
            isHeld = isHeld ?? rule.isHold
            if rule.isHold == isHeld { ledger.recordHit(of: rule.fault) }
        }
        if isHeld == true { gate.held.append(.init(bytes: bytes, from: from, to: to)) }
        return isHeld == nil
    }

    // MARK: - Machines and links

    func perform(_ action: Scenario.NetworkAction) throws(ScenarioFailure) {
        switch action {
        case .cut(let groups):
            world.faults.partition = .init(groups: groups, cuts: world.faults.partition.cuts)
        case .cutLinks(let links):
            let old = world.faults.partition
            let cuts = links.map { Partition<Int>.Cut(from: $0.from, to: $0.to) }
            world.faults.partition = .init(
                groups: old.groups,
                cuts: old.cuts + cuts.filter { !old.cuts.contains($0) }
            )
        case .faults(let faults, nil): for fault in faults { try apply(fault) }
        case .faults(let faults, let trigger?): try arm(trigger, faults)
        case .drop(let types, let pattern): try addRule(types, pattern, isHold: false)
        case .hold(let types, let pattern): try addRule(types, pattern, isHold: true)
        case .release:
            gate.rules = []
            let held = gate.held
            gate.held = []
            for message in held { world.inject(message.bytes, from: message.from, to: message.to) }
        case .forge(let forgery): try forge(forgery)
        }
    }

    /// Applies a fault; `number` is the ledger's for it if a trigger has fired.
    func apply(_ fault: FaultAction, number: Int? = nil) throws(ScenarioFailure) {
        if let (index, verb) = fault.victim {
            let number: Int =
                number ?? expectFault(otherwise: "there was no running node to \(verb)")
            let node: SimulatedNode<Process> = world.nodes[index]
            guard node.process != nil, fault == .crash(index) || !node.isPaused else { return }
            ledger.recordHit(of: number)
        }
        switch cluster.apply(fault) {
        case nil: break
        case .step(let step): try take(step)
        case .crash(let index): crash(index)
        case .restart(let index):
            if world.nodes[index].process != nil { crash(index) }
            try start(index)
        case .leave, .remove, .quit, .invite:
            preconditionFailure("in a scenario, these are commands with answers")
        }
    }

    private func arm(_ trigger: Scenario.Trigger, _ faults: [FaultAction]) throws(ScenarioFailure) {
        try requireMessages()
        for action in faults {
            guard let index = action.victim?.node else { continue }
            let receiver: String = trigger.to.map { " to \(scenario.nodes[$0])" } ?? ""
            let fault: Int = ledger.expectFault(
                statement,
                isShared: false,
                otherwise: "the fault never happened, because \(scenario.nodes[index]) sent no "
                    + "\(trigger.type.name)\(receiver) after \(Self.text(world.time))"
            )
            gate.armed.append(.init(node: index, trigger: trigger, action: action, fault: fault))
        }
    }

    private func addRule(
        _ types: [MessageType],
        _ pattern: Scenario.LinkPattern,
        isHold: Bool
    ) throws(ScenarioFailure) {
        try requireMessages()
        let fault: Int = expectFault(
            otherwise: "no message was \(isHold ? "held" : "dropped") while the rule applied"
        )
        guard !gate.rules.contains(where: { $0.fault == fault }) else { return }
        gate.rules.append(.init(types: types, pattern: pattern, isHold: isHold, fault: fault))
    }

    private func expectFault(otherwise failure: String) -> Int {
        ledger.expectFault(statement, isShared: true, otherwise: failure)
    }

    private func requireMessages() throws(ScenarioFailure) {
        guard scenario.layer == .consensus else {
            throw failure("messages are encrypted on the engine layer; use `layer consensus`")
        }
    }

    private func forge(_ forgery: Scenario.Forgery) throws(ScenarioFailure) {
        try requireMessages()
        let key = ScenarioGate.Kept(type: forgery.type, from: forgery.link.from)
        guard let original = gate.newest[key] else {
            throw failure(
                "\(scenario.nodes[forgery.link.from]) has not sent \(forgery.type.name) yet"
            )
        }
        guard let receiver = world.nodes[forgery.link.to].process?.process.tag else {
            throw failure("\(scenario.nodes[forgery.link.to]) is not running")
        }
        let bytes = ConsensusProcess.forged(original, forgery, receiver: receiver)
        world.inject(bytes, from: forgery.link.from, to: forgery.link.to)
    }
}

extension FaultAction {
    /// The node whose process must be running for the fault to count, and what happens to it.
    fileprivate var victim: (node: Int, verb: String)? {
        switch self {
        case .crash(let node): (node, "kill")
        case .pause(let node, _): (node, "pause")
        default: nil
        }
    }
}
