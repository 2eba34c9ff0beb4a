import Foundation
import Huddle
import HuddleControl
import HuddleStorage
import HuddleTesting
import MeshCrypto
import MeshStore
import MeshWire

/// The time that one process spends in the room; a kill, a stop or a `leave` ends it.
final class Stay {
    unowned let machine: Machine
    let start: Duration
    fileprivate(set) var end: Duration?

    fileprivate init(on machine: Machine, at start: Duration) {
        (self.machine, self.start) = (machine, start)
    }

    var isCurrent: Bool { end == nil }
}

/// A simulated computer whose daemon can be killed and started again, with real folders for its files.
final class Machine {
    /// Its relation to the room, as its owner sees it.
    enum Standing {
        /// It needs an invitation.
        case outside
        case member
        /// Another member has asked for its removal, and has no response yet.
        case beingRemoved
        /// It will never run again.
        case lost
    }

    /// How a process ends.
    enum End {
        /// With a farewell to the room.
        case shutdown
        case kill
        /// A kill that also loses the writes which are not synced yet.
        case powerCut
    }

    let index: Int
    let name: String
    let folder: URL
    private(set) var key: NodeID = .zero
    /// `nil` while it is down, or outside the room.
    private(set) var stay: Stay?
    private(set) var standing: Standing = .outside
    /// Whether a member has ever tried to remove it; the removal may reach it at any later time.
    private(set) var wasRemoved: Bool = false
    /// When the last fault that concerns it ends.
    private(set) var disturbedUntil: Duration = .seconds(-15)
    /// How its next process starts.
    var isServer: Bool = false
    /// Whether it joins by a temporary invitation.
    var isTemporary: Bool = false

    private let simulation: Simulation
    private let ledger: Ledger
    private var disk: MemoryDisk = MemoryDisk(isDurable: true)
    private var process: (host: SimulatedHost, daemon: Daemon)?
    private var shutdown: Task<Void, Never>?
    private var incarnation: Int = 0
    private var programs: [Program] = []
    private var programCount: Int = 0
    private var pausedUntil: Duration = .zero
    /// The list of transfers as a kill has left it.
    private var transfersAtKill: Data??

    init(index: Int, name: String, below root: URL, in simulation: Simulation, ledger: Ledger) {
        (self.index, self.simulation, self.ledger) = (index, simulation, ledger)
        self.name = name
        folder = root.appending(path: name)
    }

    var node: Node? { process?.host.node }
    /// From when on it has recovered from all faults.
    var calmFrom: Duration { disturbedUntil + .seconds(15) }
    var downloads: URL { folder.appending(path: "downloads") }
    /// Whether its programs can talk to a daemon now.
    var isResponsive: Bool { process != nil && ledger.now > pausedUntil }

    private var places: Places { Places(below: folder.path) }
    private var transfers: URL { URL(filePath: places.state + "/transfers.json") }

    /// Starts the daemon; unless the machine is outside the room, it resumes that.
    func start() async throws {
        await waitForShutdown()
        for path in [places.state, places.data, downloads.path] {
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        }
        // The tasks of a simulated process run to their ends, and may have written after the kill.
        if let data = transfersAtKill.take() {
            try? FileManager.default.removeItem(at: transfers)
            try data?.write(to: transfers)
        }
        var configuration: NodeConfiguration = NodeConfiguration(name: name, places: places)
        configuration.servesClients = true
        configuration.remembersOffers = true
        configuration.isServer = isServer
        let host: SimulatedHost = try await SimulatedHost(
            configuration,
            index: index,
            incarnation: incarnation,
            disk: disk,
            in: simulation
        )
        let policy: AcceptPolicy = AcceptPolicy(mode: .all, folder: FilePath(downloads.path))
        let daemon: Daemon = Daemon(
            node: host.node,
            configuration: .init(version: "", accept: policy)
        )
        await daemon.start()
        (process, key, incarnation) = ((host, daemon), host.node.id, incarnation + 1)
        ledger.note("\(name) starts as \(key.shortFingerprint)")
        if standing != .outside { Task { _ = try? await host.node.resumeRoom() } }
    }

    func stop(_ end: End) async {
        guard let (host, daemon) = process.take() else { return }
        ledger.note("\(name) ends by \(end)")
        endStay()
        if end != .shutdown {
            transfersAtKill = .some(try? Data(contentsOf: transfers))
            host.unplug()
            await host.node.crash()
            disk.settle(losingWrites: end == .powerCut)
        }
        await disconnectPrograms()
        await daemon.stop()
        if end == .shutdown { shutdown = Task { await host.node.stop() } }
    }

    /// Waits until a process that is shutting down has ended.
    func waitForShutdown() async { await shutdown.take()?.value }

    /// Kills the process of a machine that never returns.
    func lose() async {
        await stop(.kill)
        ledger.note("\(name) is lost")
        standing = .lost
    }

    /// Ends the process, and gives the next one a new key and an empty disk.
    func replace(after end: End) async {
        await stop(end)
        disk = MemoryDisk(isDurable: true)
        transfersAtKill = .some(nil)
        standing = .outside
    }

    /// Freezes the process, as a suspended laptop is.
    func pause(for duration: Duration) {
        ledger.note("\(name) is paused for \(duration)")
        process?.host.pause(for: duration)
        pausedUntil = ledger.now + duration
        disturb(for: duration)
    }

    /// Announces a sleep to the node, as logind does, and then freezes the process.
    func sleep(for duration: Duration) async {
        guard let node else { return }
        ledger.note("\(name) prepares for sleep")
        await node.perform { await $0.stay.primary.prepareForSleep() }
        pause(for: duration)
        // The node runs this when the pause is over.
        Task { await node.read { $0.stay.primary.didWake() } }
    }

    /// Records that a fault concerns it for some time.
    func disturb(for duration: Duration) {
        disturbedUntil = max(disturbedUntil, ledger.now + duration)
    }

    func leaveRoom() {
        connect("leave")?.ask("room.leave")
        endStay()
        standing = .outside
    }

    func didEnterRoom() { standing = .member }

    /// Ends its stay, because nothing is promised to it from the request for its removal on.
    func willBeRemoved() async {
        endStay()
        standing = .beingRemoved
        wasRemoved = true
        await disconnectPrograms()
    }

    func didEndRemoval(isDone: Bool) { standing = isDone ? .outside : .member }

    /// Starts a program, if there is a daemon for it.
    func connect(_ role: String) -> Program? {
        guard isResponsive, let daemon = process?.daemon else { return nil }
        programCount += 1
        let outside: Stay = Stay(on: self, at: ledger.now)
        outside.end = ledger.now
        let name: String = "\(name)/\(role)\(programCount)"
        programs.append(Program(name, in: stay ?? outside, of: daemon, ledger: ledger))
        return programs.last
    }

    func readOutput() async {
        guard isResponsive else { return }
        if standing == .member, let node { await followMembership(of: node) }
        for program in programs { await program.read() }
    }

    func writeRequests() async {
        guard isResponsive else { return }
        for program in programs { await program.write() }
        programs.removeAll(where: \.isClosed)
    }

    func finish() { for program in programs { program.finish() } }

    /// The other members that its node lists, and whether each is present.
    func members() async -> [NodeID: Bool] {
        let others: [Member] = await node?.read(\.stay.members.all).filter { $0.node != key } ?? []
        return Dictionary(others.map { ($0.node, $0.isPresent) }) { $0 || $1 }
    }

    /// The members that its node takes for present, but not for participants of a standing session.
    func presentMembers(outside name: String) async -> Set<NodeID> {
        var inside: [NodeID] = []
        for session in await node?.room?.sessions ?? []
        where await node?.read({ $0.stay.summary.activity(of: session.id) }) == "huddle.\(name)" {
            inside = await session.participants.map(\.node)
        }
        return Set(await members().filter(\.value).keys).subtracting(inside)
    }

    /// Leaves out the machines whose processes its node lacks the quorum to learn of.
    ///
    /// None of them may be paused, or the whole run would wait for it.
    func knownMachines(among machines: [Machine]) async -> [Machine] {
        guard let room = await node?.room, await room.view?.isUsable == false else {
            return machines
        }
        var known: [Machine] = []
        for machine in machines where await hasSeenJoin(of: machine) { known.append(machine) }
        return known
    }

    /// Whether its node lists another machine's current process, if that has joined the room's session.
    func hasSeenJoin(of machine: Machine) async -> Bool {
        guard let own = await machine.node?.room?.shared.localParticipant else { return true }
        let listed: [Participant] = await node?.room?.shared.participants ?? []
        return listed.contains { $0.participantID == own.participantID }
    }

    /// Whether it is in the room, and finds all machines present in the room's shared session.
    func isReunited(with machines: [Machine]) async -> Bool {
        guard isResponsive, stay != nil, let shared = await node?.room?.shared else { return false }
        let present: [NodeID] = await shared.participants.filter(\.isPresent).map(\.node)
        return machines.allSatisfy { present.contains($0.key) }
    }

    private func followMembership(of node: Node) async {
        if await node.room != nil {
            guard stay == nil else { return }
            stay = Stay(on: self, at: ledger.now)
            disturb(for: .zero)
        } else if wasRemoved, await node.read(\.membership.entry) == nil {
            // Its inviter did not know of the removal, or a removal that failed made it leave.
            endStay()
            standing = .outside
            await disconnectPrograms()
        }
    }

    private func disconnectPrograms() async {
        for program in exchange(&programs, with: []) { await program.disconnect() }
    }

    private func endStay() {
        stay.take()?.end = ledger.now
        disturb(for: .zero)
    }
}
