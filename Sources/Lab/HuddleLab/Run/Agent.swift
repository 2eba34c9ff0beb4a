import Foundation
import Huddle
import HuddleClient
import HuddleControl
import HuddleMeasurement
import MeshEngine
import MeshFaults
import MeshNet
import MeshWire

/// Drives one node of an experiment, on that node's thread; every backend runs this same code.
actor Agent {
    /// What only a real node has.
    struct Machine: Sendable {
        let programs: ProgramSet
        let pause: PauseDeadline
        let server: ControlServer?
        let tcp: TCPTraffic
    }

    /// The seconds between two looks at the drops, each of which also tests the punctuality of timers.
    static let tick: Double = 0.1

    private let plan: AgentPlan
    private let node: Node
    private nonisolated let loop: EventLoop
    private let output: @Sendable (Record) -> Void
    /// `nil` in simulation, where the backend pauses the node and no timer is late.
    private let machine: Machine?
    /// `nil` if a switch impairs the links.
    private var links: IncomingLinks?
    private var clock: RunClock
    private var identities: [NodeID] = []
    private var session: Session?
    private var traffic: Traffic?
    private var tasks: [Task<Void, Never>] = []
    private var hasServed: Bool = false
    private var fastTotals: [NodeID: FastTotals] = [:]

    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    init(
        _ plan: AgentPlan,
        node: Node,
        address: SocketAddress,
        machine: Machine? = nil,
        output: @escaping @Sendable (Record) -> Void
    ) {
        (self.plan, self.node, self.output) = (plan, node, output)
        self.machine = machine
        links = plan.host == nil ? IncomingLinks(plan) : nil
        loop = node.loop
        clock = RunClock(loop: node.loop)
        let contact: AgentContact = AgentContact(
            address: address.description,
            identity: node.id.bytes
        )
        output(Record(node: plan.index, time: -1, event: .ready(contact)))
    }

    /// The configuration of a node that meets only the nodes of its run.
    static func configuration(
        for plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) -> NodeConfiguration {
        var places: Places = Places(below: plan.home ?? "")
        places.cache = ""
        var configuration: NodeConfiguration = NodeConfiguration(name: plan.name, places: places)
        (configuration.isEphemeral, configuration.isDiscovering) = (!plan.isDurable, false)
        configuration.servesClients = !plan.programs.isEmpty
        if plan.capturesPackets {
            configuration.capture = { [index = plan.index] in
                let packet: PacketRecord = PacketRecord(
                    nanoseconds: $0.time.nanoseconds,
                    peer: $0.peer.description,
                    isOutgoing: $0.isOutgoing,
                    verdict: $0.verdict,
                    bytes: Data($0.bytes)
                )
                output(Record(node: index, time: -1, event: .packet(packet)))
            }
        }
        // The fault rules match one address of each node.
        configuration.advertisesAddresses = false
        (configuration.identitySeed, configuration.port) = (plan.identitySeed, plan.port)
        configuration.faultSeed = plan.faultSeed &+ UInt64(plan.incarnation)
        // The run must begin with one room, however long the first handshake takes.
        configuration.adapt = { [isFirst = plan.incarnation == 0] in
            if isFirst { $0.resumeWindow = .seconds(60) }
            $0.createsOpenRooms = true
        }
        return configuration
    }

    func handle(_ command: AgentCommand) async {
        switch command {
        case .readClock: emit(.clock(nanoseconds: loop.now.nanoseconds))
        case .connect(let contacts, let ticket, let members):
            await connect(contacts, ticket: ticket, members: members)
        case .standBy: tasks.append(Task { await standBy() })
        case .findLeader(let command, let fault):
            machine?.programs.ask(command, of: plan) { [output, node = plan.index] in
                output(Record(node: node, time: -1, event: .namedLeader($0, fault: fault)))
            }
        // The process has seen to these, even if the node is paused.
        case .setDiskFaults, .cutPower: break
        case .prepare(let servers):
            startPrograms { servers ? $0.isServer : !$0.isServer && $0.saysReady }
        case .start(let origin):
            clock.origin = Instant(nanoseconds: origin)
            machine?.programs.setOrigin(Instant(nanoseconds: origin))
            machine?.tcp.start(at: Instant(nanoseconds: origin))
            // A server does not use the room, so it does not wait until its node is back in it.
            startPrograms(where: \.isServer)
            tasks.append(Task { await reportLinksEachSecond() })
            tasks.append(Task { await watchDrops() })
            tasks.append(Task { await followLinkSchedule() })
            if plan.standsBy { schedulePrograms() }
            await startTraffic()
        case .block(let blockages):
            reportBlockages()
            changeLinks { $0.block(blockages, in: &$1) }
        case .pause: if let machine { machine.pause.wait(stopping: machine.programs) }
        case .leave:
            machine?.programs.kill()
            await reportDrops()
            await stop()
            tasks.append(Task { await node.stop() })
        case .report:
            while machine?.programs.isFinished == false { await loop.sleep(for: .milliseconds(10)) }
            await reportDrops()
            reportLinks()
            await reportState()
        }
    }

    /// Ends the workloads and the reports.
    func stop() async {
        for task in tasks { task.cancel() }
        machine?.tcp.stop()
        await traffic?.stop()
    }

    private func emit(_ event: Record.Event) {
        guard !Task.isCancelled else { return }
        output(Record(node: plan.index, time: clock.now, event: event))
    }

    /// Uses the node's fault rules together with `links`, on the thread that both share.
    @discardableResult
    private func changeLinks<Value: Sendable>(
        _ body: @Sendable (inout IncomingLinks, inout FaultRules) -> Value
    ) -> Value? {
        guard let current = links else { return nil }
        let outcome: (links: IncomingLinks, value: Value) = node.assumeIsolated { node in
            node.withFaults { rules in
                var changed: IncomingLinks = current
                let value: Value = body(&changed, &rules)
                return (changed, value)
            }
        }
        links = outcome.links
        return outcome.value
    }

    private func followLinkSchedule() async {
        for time in links?.changes ?? [] {
            await clock.sleep(until: time)
            guard !Task.isCancelled else { return }
            updateLinks(at: max(time, clock.now))
            reportLinks()
        }
    }

    private func updateLinks(at time: Double) {
        guard let origin = clock.origin, time >= 0 else { return }
        changeLinks { $0.update(&$1, at: time, origin: origin) }
    }

    private func standBy() async {
        await waitForTCP()
        emit(.joined)
        while !Task.isCancelled, !hasServed, machine?.server != nil {
            await reportClient()
            await loop.sleep(for: .milliseconds(20))
        }
    }

    /// The run begins with open connections.
    private func waitForTCP() async {
        while !Task.isCancelled, plan.incarnation == 0, machine?.tcp.isConnected == false {
            await loop.sleep(for: .milliseconds(10))
        }
    }

    private func connect(_ contacts: [AgentContact], ticket: [UInt8]?, members: Int) async {
        let sockets: [SocketAddress] = contacts.compactMap { SocketAddress($0.address) }
        identities = contacts.compactMap { NodeID($0.identity) }
        let addresses: [FaultPeer] = zip(identities, sockets).map(FaultPeer.machine)
        changeLinks { $0.install(in: &$1, addresses: addresses) }
        if links == nil, plan.capturesPackets {
            // A node captures packets only while it has a rule; this one matches none.
            await node.withFaults {
                $0.add(FaultRule(LinkConditions(), peer: .port(0), direction: .incoming))
            }
        }
        updateLinks(at: clock.now)
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        tasks.append(Task { await report(updates) })
        let others: [SocketAddress] = sockets.filter { $0 != sockets[plan.index] }
        tasks.append(Task { await enterRoom(ticket: ticket, addresses: others, members: members) })
    }

    private func enterRoom(ticket: [UInt8]?, addresses: [SocketAddress], members: Int) async {
        let policy: PartitionPolicy = plan.requiresMajority ? .majority : .available
        do {
            if plan.isDurable, plan.incarnation > 0 {
                session = try await node.resumeRoom(at: addresses)?.shared
                guard session != nil else { return emit(.failed("its disk has lost the room")) }
            } else if let ticket {
                session = try await node.resumeRoom(
                    ticket: ticket,
                    addresses: addresses,
                    policy: policy
                ).shared
            } else {
                session = try await node.createRoom(named: "lab", policy: policy).shared
                await emit(.created(ticket: node.read(\.rooms.ticket)))
            }
        } catch {
            return emit(.failed("cannot enter the room: \(error)"))
        }
        await startTraffic()
        await waitForTCP()
        while !Task.isCancelled {
            let present: Int = await session?.participants.count(where: \.isPresent) ?? 0
            if present >= members, await session?.localParticipant != nil { break }
            await loop.sleep(for: .milliseconds(10))
        }
        guard plan.standsBy, !Task.isCancelled else { return emit(.joined) }
        do {
            try await machine?.server?.start()
            emit(.serving)
        } catch {
            emit(.failed(error.message))
        }
    }

    private func startTraffic() async {
        guard let session, clock.origin != nil, traffic == nil, !Task.isCancelled else { return }
        traffic = Traffic(
            plan,
            session: session,
            identities: identities,
            clock: clock,
            output: output
        )
        await traffic?.start()
        if !plan.standsBy { schedulePrograms() }
    }

    private func schedulePrograms() {
        for (number, program) in plan.programs where !program.isServer && clock.now < program.end {
            tasks.append(Task { await run(program, number: number) })
        }
    }

    private func startPrograms(where isSelected: (Program) -> Bool) {
        for (number, program) in plan.programs.sorted(by: { $0.key < $1.key })
        where isSelected(program) {
            machine?.programs.start(number, of: plan, output: output)
        }
    }

    private func run(_ program: Program, number: Int) async {
        await clock.sleep(until: program.start)
        machine?.programs.start(number, of: plan, output: output)
        await clock.sleep(until: program.end)
        machine?.programs.terminate(number)
    }

    private func watchDrops() async {
        while !Task.isCancelled {
            let due: Instant = loop.now + .seconds(Self.tick)
            await clock.sleep(until: clock.now + Self.tick)
            if let pause = machine?.pause, case let delay = loop.now - max(due, pause.end),
                delay > .milliseconds(1),
                (0..<plan.duration).contains(clock.now - delay.milliseconds / 1000)
            {
                emit(.stalled(seconds: delay.milliseconds / 1000))
            }
            await reportDrops()
        }
    }

    /// Reports the partitions that have taken effect, the first client, and the fast messages that were not sent.
    private func reportDrops() async {
        reportBlockages()
        await reportClient()
        guard plan.workloads.contains(where: { $0.lane == .fast }) else { return }
        let latest: [NodeID: FastTotals] = await node.fastTotals
        for (index, peer) in identities.enumerated() {
            guard let totals = latest[peer] else { continue }
            let earlier: FastTotals? = fastTotals.updateValue(totals, forKey: peer)
            let count: UInt64 = earlier.map(totals.increase)?.dropped ?? totals.dropped
            if count > 0 { emit(.dropped(to: index, count: Int(count))) }
        }
    }

    private func reportClient() async {
        guard !hasServed, let server = machine?.server, await server.hasHadClient else { return }
        hasServed = true
        emit(.served)
    }

    private func reportBlockages() {
        guard links?.hasIdleBlockage == true else { return }
        let faults: [Int] = changeLinks { $0.takeEffectiveFaults(in: $1) } ?? []
        for fault in faults { emit(.blocked(fault: fault)) }
    }

    private func report(_ updates: MailboxSequence<RoomUpdate>) async {
        for await case .view(let view) in updates {
            let report: ViewReport = ViewReport(
                epoch: "\(view.epoch)",
                leader: identities.firstIndex { $0 == view.leader },
                members: view.members.compactMap(identities.firstIndex),
                isUsable: view.isUsable,
                isOnWritingSide: view.isPrimary || !plan.requiresMajority
            )
            emit(.view(report))
        }
    }

    /// Reports regularly, because a killed node makes no final report.
    private func reportLinksEachSecond() async {
        while !Task.isCancelled, clock.now < plan.duration {
            await clock.sleep(until: clock.now + 1)
            reportLinks()
        }
    }

    private func reportLinks() {
        if let report = changeLinks({ $0.report(of: $1) }) { emit(report) }
    }

    private func reportState() async {
        var numbers: [String: Int] = [:]
        for (key, value) in await session?.values.all ?? [] {
            numbers[key] = NumberedPayload.number(in: value.bytes)
        }
        let conflicts: [String] = await node.room?.conflicts.map(\.key) ?? []
        await emit(
            .state(
                numbers: numbers,
                conflicts: conflicts,
                digest: node.read(\.stay.summary.digest)?.description ?? ""
            )
        )
    }
}
