import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleLab
import HuddleMeasurement
import MeshNet
import MeshWire

/// `huddle bench swarm`: one node sends a file to seven, each a process behind its own uplink.
///
/// The baseline is one TCP transfer of the same size over the same uplink.
struct SwarmBench {
    private static let receivers: Int = 7
    private static let size: Int = 100_000_000

    let isJSON: Bool
    let bitsPerSecond: Int

    func run() throws(Failure) -> Int32 {
        let lan: Switch = try Switch(hosts: Self.receivers + 1, bitsPerSecond: bitsPerSecond)
        let folder: String = try makeTemporaryDirectory(
            in: environment("TMPDIR") ?? "/tmp",
            prefix: "huddle-swarm-"
        )
        var processes: [ChildProcess] = []
        defer {
            for process in processes { process.signal(SIGKILL) }
            for process in processes { process.wait() }
            try? FileManager.default.removeItem(atPath: folder)
        }
        let plain: Duration = try plainTransfer(over: lan)
        var nodes: [ControlClient] = []
        for (index, host) in lan.hosts.enumerated() {
            processes.append(try start("n\(index)", in: host, below: folder))
            nodes.append(try connect(to: "\(folder)/n\(index)/run/huddle/node.sock"))
        }
        try nodes[0].ask(.createRoom(name: "swarm"))
        let invite: InviteInfo = try nodes[0].ask(.openInvite(uses: Self.receivers)).decode()
        for node in nodes.dropFirst() {
            try node.ask(.joinRoom(target: invite.link), within: .seconds(30))
        }
        let file: String = folder + "/file"
        guard let random = openForReading("/dev/urandom") else {
            throw Failure("system", "cannot read /dev/urandom")
        }
        defer { close(random) }
        guard
            FileManager.default.createFile(
                atPath: file,
                contents: readSome(random, limit: Self.size).map { Data($0) }
            )
        else { throw Failure("file", "cannot write \(file)") }

        let pinger: ControlClient = try connect(to: "\(folder)/n0/run/huddle/node.sock")
        var plan: ProbePlan = ProbePlan(peer: "n1")
        (plan.count, plan.intervalMilliseconds, plan.lane) = (
            ProbePlan.counts.upperBound, 1000 / 60, .fast
        )
        sleep(2)
        _ = try pinger.send(.probe(plan: plan))
        let idleEnd: Instant = SystemClock.now() + .seconds(5)
        let idle: Double = try tailLatency(of: pinger) { SystemClock.now() >= idleEnd }
        let begin: Instant = SystemClock.now()
        try nodes[0].ask(.sendFile(path: file), within: .seconds(60))
        let busy: Double = try tailLatency(of: pinger) { () throws(Failure) in
            let peers: [FileInfo.Recipient] = try nodes[0].ask(.listFiles()).decode(FileList.self)
                .files.flatMap(\.recipients)
            guard SystemClock.now() - begin < plain * 30,
                !peers.contains(where: { $0.state == .failed })
            else {
                throw Failure("bench", "the transfer did not complete")
            }
            return peers.count { $0.state == .complete } == Self.receivers
        }
        BenchRow(
            name: "100 MB to 7 nodes, including hashing",
            figure: (SystemClock.now() - begin) / .seconds(1),
            unit: "s",
            limit: BenchRow.Limit(name: "one TCP transfer", figure: plain / .seconds(1)),
            goal: "≤ 1.3×",
            digits: 2
        ).show(asJSON: isJSON)
        BenchRow(
            name: "60 Hz round trips from the sender, p99",
            figure: busy,
            unit: "ms",
            limit: BenchRow.Limit(name: "without the transfer", figure: idle),
            goal: "≤ 5 ms more",
            digits: 2
        ).show(asJSON: isJSON)
        return ExitCode.success
    }

    private func start(
        _ name: String,
        in host: NetworkNamespace,
        below folder: String
    ) throws(Failure) -> ChildProcess {
        makeDirectories("\(folder)/\(name)/run/huddle")
        return try ProcessLaunch(
            [
                "nsenter", "--net=\(host.path)", executable, "up", "--no-room", "--name", name,
                "--accept", "all", "--parent", "\(getpid())",
            ],
            environment: DemoNode.environment(below: "\(folder)/\(name)")
        ).start()
    }

    private func connect(to path: String) throws(Failure) -> ControlClient {
        for _ in 0..<500 where !FileManager.default.fileExists(atPath: path) { usleep(20_000) }
        return try ControlClient(path: path, checkInterruption: Signals.check)
    }

    /// The 99th percentile of the probes until `isDone`; a lost probe counts as infinite.
    private func tailLatency(
        of pinger: ControlClient,
        until isDone: () throws(Failure) -> Bool
    ) throws(Failure) -> Double {
        var times: [Double] = []
        while true {
            if !times.isEmpty, times.count.isMultiple(of: 6), try isDone() { break }
            guard let event = try pinger.nextEvent(within: .seconds(10)), event.header.event != nil
            else {
                throw Failure("bench", "the probes have stopped")
            }
            times.append(try event.decode(ProbeSample.self).rttMilliseconds ?? .infinity)
        }
        return times.sorted()[times.count * 99 / 100]
    }

    private func plainTransfer(over lan: Switch) throws(Failure) -> Duration {
        do throws(SystemError) {
            let flow: TCPFlow = try TCPFlow(
                from: lan.hosts[0],
                to: lan.hosts[1],
                at: Switch.address(of: 1)
            )
            defer { flow.stop() }
            let begin: Instant = SystemClock.now()
            while flow.delivered < Self.size, !Signals.isPending {
                if let failure = flow.failure { throw failure }
                usleep(2000)
            }
            return SystemClock.now() - begin
        } catch {
            throw Failure("system", "cannot measure a TCP transfer: \(error)")
        }
    }
}
