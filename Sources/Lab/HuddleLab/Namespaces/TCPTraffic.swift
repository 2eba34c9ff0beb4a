import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleMeasurement
import MeshNet
import MeshWire
import Synchronization

/// Generates and receives a node's workloads that use the kernel's TCP, with a thread for each end.
///
/// A connection begins with the sender's index. Each message begins with its number, which gives its size.
final class TCPTraffic: Sendable {
    private final class Stream: Sendable {
        let connection: TCPConnection

        init(_ connection: consuming TCPConnection) { self.connection = connection }

        func send(_ bytes: [UInt8]) -> Bool {
            var rest: ArraySlice<UInt8> = bytes[...]
            while !rest.isEmpty {
                let count: Int = connection.send(rest)
                guard count >= 0 else { return false }
                rest = rest.dropFirst(count)
            }
            return true
        }
    }

    private final class Server: Sendable {
        let listener: TCPConnection.Listener

        init(port: UInt16) throws(SystemError) { listener = try .init(at: .any(.ipv4, port: port)) }
    }

    private static let firstPort: UInt16 = 18_600

    private let plan: AgentPlan
    private let pause: PauseDeadline
    private let output: @Sendable (Record) -> Void
    private let origin: Mutex<Instant?> = Mutex(nil)
    private let unconnected: Atomic<Int> = Atomic(0)
    private let isStopped: Atomic<Bool> = Atomic(false)

    /// Listens and connects at once, so that the run begins with open connections, as Huddle's does.
    init(
        _ plan: AgentPlan,
        pause: PauseDeadline,
        output: @escaping @Sendable (Record) -> Void
    ) throws(Failure) {
        self.plan = plan
        self.pause = pause
        self.output = output
        for (index, workload) in plan.workloads.enumerated() where workload.lane == .tcp {
            let congestion: String = workload.congestion ?? Self.defaultCongestion
            let server: Server
            do throws(SystemError) {
                server = try Server(port: Self.firstPort + UInt16(index))
                try server.listener.setCongestion(congestion)
            } catch {
                throw Failure(
                    "lab",
                    "cannot use TCP with the congestion control '\(congestion)': \(error)"
                )
            }
            emit(.congestionControl(congestion))
            onThread { [self] in accept(on: server, index, congestion: congestion) }
            for pair in workload.pairs where pair.from == plan.index {
                unconnected.add(1, ordering: .relaxed)
                onThread { [self] in generate(index, to: pair.to, congestion: congestion) }
            }
        }
    }

    var isConnected: Bool { unconnected.load(ordering: .relaxed) == 0 }

    func start(at time: Instant) { origin.withLock { $0 = time } }

    func stop() { isStopped.store(true, ordering: .relaxed) }

    private static var defaultCongestion: String {
        let path: String = "/proc/sys/net/ipv4/tcp_congestion_control"
        let name: String? = try? String(contentsOfFile: path, encoding: .utf8)
        return name?.trimmingCharacters(in: .newlines) ?? "reno"
    }

    private var now: Double {
        origin.withLock { $0.map { (SystemClock.now() - $0).milliseconds / 1000 } } ?? -1
    }

    private func emit(_ event: Record.Event) {
        output(Record(node: plan.index, time: now, event: event))
    }

    /// Waits for a time of the run and for the end of any pause; returns whether the node still runs.
    private func wait(until time: Double = -.infinity) -> Bool {
        while case let rest = max(time - now, (pause.end - SystemClock.now()).milliseconds / 1000),
            rest > 0
        {
            usleep(UInt32(min(rest, 0.05) * 1e6) + 1)
        }
        return !isStopped.load(ordering: .relaxed)
    }

    private func accept(on server: Server, _ index: Int, congestion: String) {
        while true {
            _ = waitReadable([server.listener.descriptor], until: nil)
            guard let stream = try? Stream(server.listener.accept()),
                (try? stream.connection.tune(congestion: congestion)) != nil
            else { continue }
            onThread { [self] in
                guard let sender = stream.connection.receive(exactly: 1)?.first,
                    Int(sender) < plan.names.count
                else { return }
                receive(
                    on: stream,
                    index,
                    from: Int(sender),
                    echoes: plan.workloads[index].kind == .echo
                )
            }
        }
    }

    private func connect(_ index: Int, to receiver: Int, congestion: String) -> Stream? {
        let address: SocketAddress = HostAddress(node: receiver).socket(
            port: Self.firstPort + UInt16(index)
        )
        guard
            let stream = try? Stream(
                TCPConnection(to: address, congestion: congestion, patience: .seconds(3))
            ), (try? stream.connection.tune(congestion: congestion)) != nil,
            stream.send([UInt8(plan.index)])
        else { return nil }
        if plan.workloads[index].kind == .echo {
            onThread { [self] in receive(on: stream, index, from: receiver, echoes: false) }
        }
        return stream
    }

    private func generate(_ index: Int, to receiver: Int, congestion: String) {
        let workload: Workload = plan.workloads[index]
        var stream: Stream?
        while now < 0 {
            if stream == nil, let opened = connect(index, to: receiver, congestion: congestion) {
                stream = opened
                unconnected.subtract(1, ordering: .relaxed)
            }
            usleep(stream == nil ? 20_000 : 1000)
        }
        // A restarted node skips what it has missed.
        let resumption: Double = plan.incarnation == 0 ? 0 : now
        guard workload.kind != .bulk || workload.start >= resumption else { return }
        for number in 0..<(workload.count ?? .max) where workload.dueTime(of: number) >= resumption
        {
            guard wait(until: workload.dueTime(of: number)),
                workload.count != nil || now < workload.end
            else { return }
            if workload.count != nil { emit(.sent(workload: index, number: number, to: receiver)) }
            stream = stream ?? connect(index, to: receiver, congestion: congestion)
            let payload: [UInt8] = NumberedPayload.make(
                number: number,
                size: workload.size(of: number)
            )
            guard stream?.send(payload) != true else { continue }
            stream = nil
            if workload.kind == .bulk { usleep(100_000) }
        }
    }

    private func receive(on stream: Stream, _ index: Int, from peer: Int, echoes: Bool) {
        let workload: Workload = plan.workloads[index]
        while let head = stream.connection.receive(exactly: 4),
            let number = NumberedPayload.number(in: head), number < workload.count ?? .max,
            let rest = stream.connection.receive(exactly: workload.size(of: number) - 4), wait()
        {
            if echoes {
                guard stream.send(head + rest) else { return }
                continue
            }
            let isIntact: Bool = NumberedPayload.isIntact(
                head + rest,
                number: number,
                size: workload.size(of: number)
            )
            emit(.received(workload: index, number: number, from: peer, isIntact: isIntact))
        }
    }
}
