import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// A `huddle lab agent` process, and the JSON lines to and from it.
///
/// The process exits when its input closes, so none outlives the runner.
final class AgentChannel: AgentHandle {
    let processID: Int32
    private let child: ChildProcess
    /// `nil` once it is closed.
    private let input: Mutex<Int32?>
    private let replies: Mutex<[Result<String, Failure>]> = Mutex([])
    /// Whether all the agent's records have been passed on.
    private let isDrained: Atomic<Bool> = Atomic(false)
    private let isReaped: Atomic<Bool> = Atomic(false)

    /// Starts `command`, which leads to the agent; `output` receives its records about `nodes`.
    init(
        _ command: [String],
        role: AgentRequest.Role,
        nodes: ClosedRange<Int>,
        subject: String = "its process",
        output: @escaping @Sendable (Record) -> Void
    ) throws(Failure) {
        let orders: (reading: Int32, writing: Int32) = try makePipe()
        let reports: (reading: Int32, writing: Int32) = try makePipe()
        defer { for end in [orders.reading, reports.writing] { close(end) } }
        child = try ProcessLaunch(
            command,
            environment: wholeEnvironment(),
            input: orders.reading,
            output: .descriptor(reports.writing),
            errors: .descriptor(reports.writing)
        ).start()
        processID = child.id
        input = Mutex(orders.writing)
        onThread { [self] in
            let message: String = "\(subject) ended: \(read(reports.reading, nodes, output))"
            close(reports.reading)
            output(Record(node: nodes.lowerBound, time: -1, event: .failed(message)))
            replies.withLock { $0.append(.failure(Failure("lab", message.printable))) }
            isDrained.store(true, ordering: .releasing)
        }
        write(AgentRequest(role))
    }

    func send(_ command: AgentCommand) { write(command) }

    func write(_ message: some Encodable) {
        input.withLock { if let descriptor = $0 { writeLine(message, to: descriptor) } }
    }

    /// Waits until the agent has done what it was last asked for, and returns its answer.
    func reply() async throws(Failure) -> String {
        let deadline: Instant = SystemClock.now() + .seconds(120)
        while SystemClock.now() < deadline {
            if let reply = replies.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
                return try reply.get()
            }
            guard !isDrained.load(ordering: .acquiring) || replies.withLock({ !$0.isEmpty }) else {
                break
            }
            try? await Task.sleep(for: .milliseconds(1))
        }
        throw Failure("lab", "a process of the lab does not respond")
    }

    func cutPower() {
        send(.cutPower)
        closeInput()
    }

    /// Makes the process end, without waiting for that.
    func closeInput() {
        input.withLock { if let descriptor = $0.take() { close(descriptor) } }
    }

    func kill() async {
        closeInput()
        guard !isReaped.exchange(true, ordering: .relaxed) else { return }
        let deadline: Instant = SystemClock.now() + AgentProcess.exitTime + .seconds(1)
        while child.reap() == nil {
            if SystemClock.now() > deadline { child.signal(SIGKILL) }
            try? await Task.sleep(for: .milliseconds(2))
        }
        while !isDrained.load(ordering: .acquiring), SystemClock.now() < deadline {
            try? await Task.sleep(for: .milliseconds(2))
        }
    }

    /// Passes the records on until the agent ends, and returns the last message that was not one.
    private func read(
        _ descriptor: Int32,
        _ nodes: ClosedRange<Int>,
        _ output: (Record) -> Void
    ) -> String {
        var lines: LineReader = LineReader(descriptor)
        var message: String = "no message"
        while let line = lines.next() {
            if let record = try? JSONDecoder().decode(Record.self, from: line),
                nodes.contains(record.node)
            {
                guard case .done(let answer) = record.event else {
                    output(record)
                    continue
                }
                replies.withLock { $0 = [.success(answer)] }
            } else if !line.starts(with: "  ".utf8) {
                message = String(decoding: line.prefix(300), as: UTF8.self).trimmingCharacters(
                    in: .newlines
                )
            }
        }
        return message
    }
}
