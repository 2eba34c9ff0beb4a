import MeshNet
import MeshWire

/// A connection to a running node's control socket, for programs that ask and wait.
///
/// It blocks its thread, never longer than the time given; commands and the demo use it from the main
/// thread, where nothing else runs.
package final class ControlClient {
    /// Where the packaged service listens.
    package static let systemSocket: String = "/run/huddle/node.sock"

    private let socket: UnixClient
    package let path: String
    private var events: [ControlReply] = []
    /// Called regularly during a wait, which it ends by throwing.
    private let checkInterruption: () throws(ControlFailure) -> Void
    /// Answers that came while another was waited for.
    private var answers: [Int64: ControlReply] = [:]
    private var nextID: Int64 = 1

    /// Connects to the socket at `path`.
    ///
    /// Throws `notRunning` if nobody listens there, and `foreignSocket` if another user does.
    package init(
        path: String,
        checkInterruption: @escaping () throws(ControlFailure) -> Void = {}
    ) throws(ControlFailure) {
        self.path = path
        self.checkInterruption = checkInterruption
        let ownership: SocketOwnership = SocketOwnership(path: path)
        try ownership.checkFolder()
        do {
            socket = try UnixClient(path: path)
        } catch {
            guard !error.isNobodyListening else {
                throw ControlFailure(
                    "notRunning",
                    "no node is running",
                    hint: Self.startHint(for: path),
                    exit: 4
                )
            }
            throw ControlFailure(
                "system",
                "cannot connect to the node at \(path): \(error)",
                hint: path == Self.systemSocket
                    ? "only root and the members of the group 'huddle' may use it" : nil
            )
        }
        try ownership.check(listener: socket.user)
    }

    private static func startHint(for path: String) -> String {
        guard path != systemSocket else { return "start it with 'systemctl start huddle'" }
        let own: String = "start one with 'huddle up --detach' (control socket: \(path))"
        let hasService: Bool = LocalUser.owner(ofFile: systemSocket) != nil
        return hasService ? "\(own), or set HUDDLE_SOCKET=\(systemSocket) for the system's" : own
    }

    /// Takes over a connection that the parent process has opened.
    package init?(inheriting descriptor: Int32) {
        guard let socket = try? UnixClient(descriptor: descriptor) else { return nil }
        self.socket = socket
        path = ""
        checkInterruption = {}
    }

    /// The descriptor, for a caller that also watches others.
    package var descriptor: Int32 { socket.descriptor }

    /// The node's process.
    package var process: Int32 { socket.process }

    /// Whether the node runs under another account than this process.
    package var isOfAnotherUser: Bool { socket.user != LocalUser.current }

    /// A request that has been sent.
    package typealias Pending = (id: Int64, op: String)

    /// Whether part of a line has arrived that no call has returned yet.
    package var hasInput: Bool { !events.isEmpty || socket.hasInput }

    /// Sends a request and its payloads without waiting; ``answer(to:within:)`` takes its answer.
    package func send(
        _ op: String,
        _ members: [JSON.Member] = [],
        payloads: [[UInt8]] = []
    ) throws(ControlFailure) -> Pending {
        defer { nextID += 1 }
        let head = [JSON.Member("op", .string(op)), JSON.Member("id", .integer(nextID))]
        let line = Array(JSON.object(head + members).description.utf8)
        guard line.count < ControlMessage.lineBytesMaximum else {
            throw ControlFailure(
                "tooLarge",
                "the request is too large: \(line.count) bytes, the limit is "
                    + "\(ControlMessage.lineBytesMaximum)"
            )
        }
        do {
            try socket.send(
                line: payloads.isEmpty ? line : payloads.reduce(into: line + [0x0a], +=)
            )
        } catch {
            // A node that is full says so before it closes.
            let last: ControlReply? = try? receiveLine(until: SystemClock.now())
            throw last?.header.error.flatMap { $0.code == "tooMany" ? $0 : nil } ?? closed
        }
        return (nextID, op)
    }

    /// Sends a request that has no response; a closed connection shows at the next read.
    package func notify(_ request: JSON) { try? socket.send(line: request.description.utf8) }

    /// Waits for the answer to a request; events that arrive first are kept.
    @discardableResult
    package func answer(
        to request: Pending,
        within timeout: Duration = .seconds(15)
    ) throws(ControlFailure) -> ControlReply {
        let deadline = SystemClock.now() + timeout
        while true {
            if let answer = answers.removeValue(forKey: request.id) {
                guard let error = answer.header.error else { return answer }
                throw error
            }
            guard let line = try receiveLine(until: deadline) else { break }
            if line.header.event != nil {
                events.append(line)
            } else if let other = line.header.id {
                answers[other] = line
            } else if let error = line.header.error {
                throw error
            }
        }
        // Callers that poll do not show the error.
        guard timeout >= .seconds(2), request.op != "status", isResponsive else {
            throw timeoutFailure(request, after: timeout)
        }
        throw ControlFailure(
            "timeOut",
            "the node is running, but has not completed '\(request.op)' within \(timeout.components.seconds) s; it may still take effect",
            hint: "another member or its disk may be slow; run 'huddle status' on each member",
            exit: 4
        )
    }

    /// Makes a request without blocking the thread for its response; a `timeout` of `nil` waits until cancellation.
    package func request(
        _ op: String,
        timeout: Duration?
    ) async throws(ControlFailure) -> ControlReply {
        let request: Pending = try send(op)
        let deadline: Instant = timeout.map { SystemClock.now() + $0 } ?? .distantFuture
        while waitReadable([descriptor], until: SystemClock.now()) != [true] {
            guard SystemClock.now() < deadline, !Task.isCancelled else {
                throw timeoutFailure(request, after: timeout ?? .zero)
            }
            try? await Task.sleep(for: .milliseconds(10))
        }
        return try answer(to: request, within: .seconds(1))
    }

    /// Whether the node answers on a second connection.
    private var isResponsive: Bool {
        guard let other = try? ControlClient(path: path), let request = try? other.send("status")
        else { return false }
        return (try? other.answer(to: request, within: .seconds(1))) != nil
    }

    /// The error for a request without a response.
    package func timeoutFailure(_ request: Pending, after timeout: Duration) -> ControlFailure {
        ControlFailure(
            "timeOut",
            "the node did not answer '\(request.op)' within \(timeout.components.seconds) s",
            hint: "process \(process) is busy or stopped; resume it with 'kill -CONT "
                + "\(process)' or terminate it with 'kill \(process)'",
            exit: 4
        )
    }

    /// The next event of a subscription, or `nil` if none comes within `timeout`.
    package func nextEvent(within timeout: Duration) throws(ControlFailure) -> ControlReply? {
        if !events.isEmpty { return events.removeFirst() }
        return try receiveLine(until: SystemClock.now() + timeout)
    }

    /// The next line from the node, or `nil` if none comes before `deadline`.
    private func receiveLine(until deadline: Instant) throws(ControlFailure) -> ControlReply? {
        guard let line = try receiveBytes(until: deadline) else { return nil }
        var reply: ControlReply = try ControlReply(line)
        if reply.header.event == "message", let length = reply.header.length, length >= 0 {
            reply.payload = try receiveBytes(length: length, until: .distantFuture) ?? []
        }
        return reply
    }

    private func receiveBytes(
        length: Int? = nil,
        until deadline: Instant
    ) throws(ControlFailure) -> [UInt8]? {
        var line: [UInt8]?
        while true {
            try checkInterruption()
            // At least what the socket's own time-out can tell from "for ever".
            let left = max(deadline - SystemClock.now(), .microseconds(10))
            do {
                line = try socket.receiveLine(
                    length: length,
                    timeout: min(left, .milliseconds(100))
                )
                break
            } catch {
                guard error.isTimeout else { throw closed }
                guard SystemClock.now() < deadline else { return nil }
            }
        }
        guard let line else { throw closed }
        return line
    }

    /// Whether the same process answers a new connection; one that is being killed may still accept it.
    private var isStillRunning: Bool {
        guard let other = try? UnixClient(path: path), other.process == process else {
            return false
        }
        do {
            try other.send(line: #"{"op":"status"}"#.utf8)
            return try other.receiveLine(timeout: .seconds(1)) != nil
        } catch {
            return error.isTimeout
        }
    }

    /// The error for a closed connection; a node that still runs has dropped a slow reader.
    private var closed: ControlFailure {
        guard isStillRunning else {
            return ControlFailure(
                "closed",
                "the node closed the connection",
                hint: "the node may have stopped; restart it with 'huddle up --detach'",
                exit: 4
            )
        }
        return ControlFailure(
            "closed",
            "the node closed the connection because this command fell behind; events were missed",
            hint: "read the output faster, or redirect it to a file",
            exit: 4
        )
    }
}
