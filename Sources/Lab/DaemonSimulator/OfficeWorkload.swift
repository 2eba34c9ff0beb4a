import Foundation
import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// The operator's checks, against what the run knows of each machine rather than what the nodes believe.
///
/// - While most servers are up, locks and writes work, and a server leads. While no server has just
///   stopped or started, they work at the first attempt, whatever the laptops and containers do.
/// - A chat line, a message and a file reach each machine that is there, and name each that sleeps.
/// - In the end, no replaced container is a member, and a chat line misses nobody.
final class OfficeWorkload: Workload {
    /// An operation that is repeated until it succeeds.
    private final class Job {
        let machine: Machine
        let isLock: Bool
        let start: Duration
        var program: Program?
        var isDone: Bool = false

        init(on machine: Machine, isLock: Bool, now: Duration) {
            self.machine = machine
            self.isLock = isLock
            start = now
        }
    }

    /// How long a machine that has started or woken may need to find the others.
    static let settlingTime: Duration = .seconds(10)
    /// How long a change of servers may keep a lock or a write from working.
    private static let outageLimit: Duration = .seconds(15)

    private let office: Office
    private let ledger: Ledger
    private var jobs: [Job] = []
    private var subscribers: [Int: Program] = [:]
    /// Since when most servers have been running.
    private var quorumSince: Duration?
    /// The laptops that were in touch with the servers when they last ran.
    private var known: Set<Int> = []
    private var count: Int = 0

    init(_ office: Office, ledger: Ledger) {
        self.office = office
        self.ledger = ledger
    }

    var isSettled: Bool { jobs.isEmpty }

    func act(on machine: Machine) async {
        if subscribers[machine.index]?.isActive != true, let program = machine.connect("subscriber")
        {
            subscribers[machine.index] = program
            program.ask("messages.subscribe", ["channel": "news"]) { [unowned program] answer in
                // A node refuses this while it has no view.
                if (try? answer.get()) == .none { program.close() }
            }
        }
        guard ledger.happens(0.02), isSteady(machine, since: ledger.now) else { return }
        count += 1
        switch ledger.number(in: 0...9) {
        case 0...4: jobs.append(Job(on: machine, isLock: ledger.happens(0.5), now: ledger.now))
        case 5: checkLeader(on: machine)
        case 6...7: chat(on: machine)
        case 8: publish(on: machine)
        default: send(on: machine)
        }
    }

    func step() {
        let running: Int = office.servers.count { $0.node != nil }
        quorumSince = running * 2 > office.servers.count ? quorumSince ?? ledger.now : nil
        for laptop in office.laptops where laptop.isResponsive || laptop.node == nil {
            if isCalm(since: ledger.now), isSteady(laptop, since: ledger.now) {
                known.insert(laptop.index)
            } else {
                known.remove(laptop.index)
            }
        }
        jobs.removeAll { job in
            let isOver: Bool =
                job.isDone || quorumSince ?? ledger.now > job.start || quorumSince == nil
                || !isSteady(job.machine, since: job.start)
            if isOver { job.program?.close() }
            return isOver
        }
        for job in jobs {
            ledger.require(
                ledger.now - job.start < Self.outageLimit,
                .quorum,
                "\(job.machine.name) has not got its \(job.isLock ? "lock" : "write") through"
            )
            if job.program?.isClosed != false { attempt(job) }
        }
    }

    func askLastQuestions() {
        let wanted: [String] = office.machines.map(\.key.fingerprint).sorted()
        for machine in office.machines {
            guard let program = machine.connect("last") else { continue }
            program.ask("peers") { [self] answer in
                let list: JSON = (try? answer.get()) ?? .null
                let peers: [JSON] =
                    (list["peers"]?.elements ?? []) + (list["offline"]?.elements ?? [])
                let listed: [String] = peers.compactMap { $0["fingerprint"]?.text }
                ledger.require(
                    (listed + [machine.key.fingerprint]).sorted() == wanted,
                    .expiry,
                    "\(machine.name) lists \(peers.compactMap { $0["name"]?.text })"
                )
            }
            program.ask("chat.send", ["text": "good night"]) { [self] answer in
                ledger.require(
                    (try? answer.get())?["missed"] == [],
                    .expiry,
                    "the last chat line of \(machine.name) ends with \(answer)"
                )
            }
        }
    }

    // MARK: What must hold

    /// Whether a machine had settled at that time, and nothing has happened to it since.
    private func isSteady(_ machine: Machine, since time: Duration) -> Bool {
        machine.stay != nil && machine.disturbedUntil + Self.settlingTime <= time
    }

    /// Whether most servers are up, and none has started or stopped since shortly before that time.
    private func isCalm(since time: Duration) -> Bool {
        quorumSince != nil
            && office.servers.allSatisfy {
                $0.disturbedUntil + Self.settlingTime <= time && ($0.node == nil || $0.stay != nil)
            }
    }

    // MARK: Locks and writes

    private func attempt(_ job: Job) {
        guard let program = job.machine.connect("job") else { return }
        job.program = program
        let start: Duration = ledger.now
        let conclude: (Program.Answer) -> Void = { [self, unowned program] answer in
            program.close()
            job.isDone = (try? answer.get()) != .none
            ledger.require(
                job.isDone || !isCalm(since: start) || !isSteady(job.machine, since: start),
                .quorum,
                "\(program.name) gets \(answer)"
            )
        }
        count += 1
        if job.isLock {
            program.ask(
                "lock.acquire",
                ["name": "job\(count)", "timeoutMilliseconds": 10_000],
                then: conclude
            )
        } else {
            program.ask(
                "values.set",
                ["key": .string(job.machine.name), "value": "\(count)"],
                then: conclude
            )
        }
    }

    private func checkLeader(on machine: Machine) {
        ask("status", on: machine) { [self] status in
            let room: JSON = status["room"] ?? .null
            ledger.require(
                room["isPrimary"] == false
                    || office.servers.contains { room["leader"]?.text == $0.key.fingerprint },
                .quorum,
                "no server leads \(room)"
            )
        }
    }

    // MARK: Commands for all members

    private func chat(on machine: Machine) {
        askAll("chat.send", ["text": "\(count)"], on: machine) { receipt, other in
            let delivered: [JSON] = receipt["delivered"]?.elements ?? []
            let missed: [JSON] = receipt["missed"]?.elements ?? []
            if delivered.contains(where: other.names.contains) { return true }
            return missed.contains(where: other.names.contains) ? false : nil
        }
    }

    private func publish(on machine: Machine) {
        let fields: KeyValuePairs<String, JSON?> = [
            "channel": "news", "text": "\(count)", "confirm": "delivered", "receipts": true,
        ]
        askAll("messages.publish", fields, on: machine) { receipt, other in
            Self.entry(of: other, in: receipt).map {
                ["received", "pending"].contains($0["outcome"])
            }
        }
    }

    private func send(on machine: Machine) {
        let file: URL = machine.folder.appending(path: "file\(count)")
        guard (try? Data("\(count)".utf8).write(to: file)) != nil else { return }
        // An offer has the file's time, which would make each run of a seed differ.
        let epoch: Date = Date(timeIntervalSince1970: 0)
        try? FileManager.default.setAttributes([.modificationDate: epoch], ofItemAtPath: file.path)
        askAll("files.send", ["path": .string(file.path)], on: machine) { reply, other in
            Self.entry(of: other, in: reply["file"] ?? .null).map { $0["isReachable"] == true }
        }
    }

    private static func entry(of machine: Machine, in receipt: JSON) -> JSON? {
        receipt["recipients"]?.elements?.first {
            $0["fingerprint"]?.text == machine.key.fingerprint
        }
    }

    /// Sends a command to the room; `isReached` returns `nil` if its response does not name a machine.
    private func askAll(
        _ operation: String,
        _ fields: KeyValuePairs<String, JSON?>,
        on machine: Machine,
        isReached: @escaping (JSON, Machine) -> Bool?
    ) {
        let start: Duration = ledger.now
        let asleep: [Machine] = office.laptops.filter {
            !$0.isResponsive && known.contains($0.index)
        }
        ask(operation, fields, on: machine) { [self] response in
            for other in office.machines where other !== machine {
                let outcome: Bool? = isReached(response, other)
                let isAsleep: Bool = !other.isResponsive && asleep.contains { $0 === other }
                ledger.require(
                    isSteady(other, since: start) ? outcome == true : !isAsleep || outcome != nil,
                    .outcomes,
                    "\(operation) on \(machine.name) has missed \(other.name): \(response)"
                )
            }
        }
    }

    /// Makes a request, which must succeed and pass `check` if neither the machine nor a server is disturbed.
    private func ask(
        _ operation: String,
        _ fields: KeyValuePairs<String, JSON?> = [:],
        on machine: Machine,
        check: @escaping (JSON) -> Void
    ) {
        guard let program = machine.connect("operator") else { return }
        let start: Duration = ledger.now
        program.ask(operation, fields) { [self, unowned program] answer in
            program.close()
            guard isCalm(since: start), isSteady(machine, since: start) else { return }
            guard let response = try? answer.get() else {
                return ledger.require(
                    false,
                    .quorum,
                    "\(operation) of \(program.name) gets \(answer)"
                )
            }
            check(response)
        }
    }
}
