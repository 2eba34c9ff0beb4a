import Foundation
import Huddle
import HuddleClient
package import HuddleConsole
import MeshFaults
import MeshNet
import MeshWire
import Synchronization

/// `huddle lab hosts`: hosts of the `namespaces` backend that a test drives step by step.
///
/// It reads one request from each line of standard input, and answers when that has taken effect.
package struct HostSession {
    private struct Request: Decodable, Sendable {
        enum Operation: String, Decodable {
            case start, awaitReady, impair, block, pause, resume, kill, cutPower, restart, disk,
                finish
        }

        let op: Operation
        var hosts: [Int]?
        var command: [String]?
        var ready: [String]?
        var conditions: String?
        var links: [NodePair]?
        var faults: [DiskFault]?
    }

    private struct Reply: Encodable {
        struct Entry: Encodable {
            let address: String
            /// The words that run a command there, and its variables; absent while the host is down.
            let prefix: [String]?
            let environment: [String]?
        }

        let hosts: [Entry]
        let warnings: [String]
    }

    private let names: [String]
    private let files: RunFiles
    private let homes: NodeHomes = NodeHomes(files: nil)
    private let backend: NamespaceBackend
    private let recorder: Recorder
    private var links: SwitchHandle?
    private var plans: [AgentPlan]
    private var hosts: [NamespaceHost?]
    /// The records that have been searched for warnings.
    private var reviewedCount: Int = 0

    /// Each host's output goes to a file in `logs`.
    package init(names: [String], logs: RunDirectory, seed: UInt64) throws(Failure) {
        guard (2...NodeNames.limit).contains(names.count) else {
            throw Failure(
                "usage",
                "a lab has from 2 to \(NodeNames.limit) hosts",
                exit: ExitCode.usage
            )
        }
        do throws(FileError) {
            let nodes: NodeNames = try NodeNames(.array(names.map(JSON5.string)))
            if let name = nodes.invalidHostName {
                throw JSON5.string(name).error(
                    "'\(name)' is not a distinct host name; use a letter, followed by letters, digits and hyphens"
                )
            }
        } catch {
            throw Failure("usage", error.message.printable, exit: ExitCode.usage)
        }
        try logs.create()
        self.names = names
        files = RunFiles(folder: logs.path, names: names, capturesPackets: false)
        backend = NamespaceBackend(homes: homes)
        recorder = Recorder(nodeCount: names.count)
        plans = names.indices.map { AgentPlan(host: $0, of: names, seed: seed) }
        hosts = names.map { _ in nil }
    }

    package mutating func run() async throws(Failure) {
        var failure: Failure?
        do {
            links = try await backend.startSwitch(for: plans) { [recorder] in
                recorder.add($0, incarnation: Recorder.outsider, now: .zero)
            }
            for host in hosts.indices { try await boot(host) }
            links?.start(at: SystemClock.now())
            await serve()
        } catch {
            failure = error
        }
        for host in hosts.indices { await stop(host) }
        await links?.close()
        await homes.delete()
        if let failure { throw failure }
    }

    private mutating func serve() async {
        let (lines, feed) = AsyncStream<Data>.makeStream()
        onThread {
            var input: LineReader = LineReader(0)
            while let line = input.next() { feed.yield(line) }
            feed.finish()
        }
        answer()
        for await line in lines {
            do throws(Failure) {
                guard let request = try? JSONDecoder().decode(Request.self, from: line),
                    ((request.hosts ?? []) + (request.links ?? []).flatMap { [$0.from, $0.to] })
                        .allSatisfy(names.indices.contains)
                else {
                    throw Failure(
                        "badRequest",
                        "the Python package and this program have different versions"
                    )
                }
                try await perform(request)
                answer()
            } catch {
                writeAll(error.json.encoded + [0x0a], to: 1)
            }
        }
    }

    private mutating func answer() {
        let records: [Record] = recorder.state.withLock { Array($0.records[reviewedCount...]) }
        reviewedCount += records.count
        let entries: [Reply.Entry] = zip(hosts.indices, hosts).map { index, host in
            Reply.Entry(
                address: HostAddress(node: index).ipv4,
                prefix: host?.entrance,
                environment: host?.environment
            )
        }
        writeLine(
            Reply(
                hosts: entries,
                warnings: records.compactMap { DiskEvidence.caveat(in: $0, names: names) }
            ),
            to: 1
        )
    }

    private mutating func perform(_ request: Request) async throws(Failure) {
        let chosen: [Int] = request.hosts ?? []
        switch request.op {
        case .start:
            guard let command = request.command, !command.isEmpty else {
                throw Failure("usage", "a command needs a program")
            }
            let program: Program = Program(server: command, probe: request.ready, on: chosen)
            for host in chosen {
                let number: Int = plans[host].programs.count
                try await send(.start(number, program), to: host)
                plans[host].programs[number] = program
            }
        case .awaitReady: try await awaitReady(chosen)
        case .impair:
            let text: String = LinkSettings.expandingProfile(in: request.conditions ?? "")
            let traces: TraceLibrary = TraceLibrary(folder: ".")
            do { _ = try traces.parse(text) } catch { throw Failure("usage", error.description) }
            try await links?.impair(request.links ?? [], text, traces: traces.files)
        case .block:
            for host in hosts.indices {
                let senders: [Int] = (request.links ?? []).filter { $0.to == host }.map(\.from)
                links?.block(senders.map { Blockage(fault: 0, sender: $0) }, toward: host)
            }
            try await links?.flush()
        case .pause, .resume:
            for host in chosen { try await send(.setPaused(request.op == .pause), to: host) }
        case .disk:
            for host in chosen { try await send(.setDiskFaults(request.faults ?? []), to: host) }
        case .kill, .cutPower:
            // A host whose programs were killed still has a kernel, which only an agent can cut off.
            for host in chosen where request.op == .cutPower && hosts[host] == nil {
                try await boot(host)
            }
            for host in chosen {
                recorder.state.withLock { $0.nodes[host].isDown = true }
                if request.op == .cutPower {
                    await hosts[host]?.cutPower()
                } else {
                    hosts[host]?.channel.closeInput()
                }
            }
            for host in chosen { await stop(host) }
        case .restart:
            for host in chosen {
                await stop(host)
                plans[host].incarnation += 1
                try await boot(host)
                for (number, program) in plans[host].programs.sorted(by: { $0.key < $1.key }) {
                    try await send(.start(number, program), to: host)
                }
            }
        case .finish: try checkFailures()
        }
    }

    private mutating func boot(_ host: Int) async throws(Failure) {
        let incarnation: Int = plans[host].incarnation
        recorder.state.withLock { $0.nodes[host] = Recorder.Status(incarnation: incarnation) }
        let started: NamespaceHost = try await backend.startHost(
            plans[host],
            as: AgentRequest.Role.host
        ) { [recorder, files] in
            files.add($0)
            recorder.add($0, incarnation: incarnation, now: .zero)
        }
        hosts[host] = started
        _ = try await started.channel.reply()
    }

    private mutating func stop(_ host: Int) async {
        recorder.state.withLock { $0.nodes[host].isDown = true }
        await hosts[host].take()?.kill()
    }

    private func send(_ command: HostProcess.Command, to host: Int) async throws(Failure) {
        guard let channel = hosts[host]?.channel else {
            throw Failure("notRunning", "\(names[host]) is down", hint: "restart it first")
        }
        channel.write(command)
        _ = try await channel.reply()
    }

    private func awaitReady(_ chosen: [Int]) async throws(Failure) {
        // Each host numbers its own programs.
        let startups: [ProgramStartup] = chosen.map {
            ProgramStartup(of: [plans[$0]], servers: true)
        }
        let deadline: Instant = SystemClock.now() + ProgramStartup.timeLimit
        while !startups.allSatisfy({ $0.isSettled(recorder.nodes) }), SystemClock.now() < deadline {
            try? await Task.sleep(for: .milliseconds(5))
        }
        for startup in startups { try startup.check(recorder.nodes) }
    }

    /// Throws if a program has failed by itself, or the lab has.
    private func checkFailures() throws(Failure) {
        if let failure = recorder.nodes.lazy.compactMap(\.failure).first {
            throw Failure("lab", failure)
        }
        for record in recorder.state.withLock({ $0.records }) {
            guard case .programFailed(let number, let failure) = record.event,
                failure.reason != ProgramProcess.serverEnded
            else { continue }
            let subject: String =
                "'\(plans[record.node].programs[number]?.text.prefix(60) ?? "")' on \(names[record.node])"
            throw Failure(
                "crashed",
                ProgramStartup.message(
                    "\(subject) has failed: \(failure.reason)",
                    quoting: failure.lastLines
                )
            )
        }
    }
}
