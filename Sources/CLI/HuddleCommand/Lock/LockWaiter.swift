import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// Waits for a lock, also through restarts of the node, and tells the user what it is waiting for.
struct LockWaiter {
    private let invocation: Invocation
    private let deadline: Instant?
    private var lastNotice: String?

    init(_ invocation: Invocation) throws(Failure) {
        self.invocation = invocation
        deadline = try invocation.duration("--timeout").map { SystemClock.now() + $0 }
    }

    private var isOverdue: Bool { SystemClock.now() > deadline ?? .distantFuture }

    /// Returns the lock and the connection that holds it; the node must be running at first.
    mutating func acquire() throws(Failure) -> (lock: LockInfo, client: ControlClient) {
        var first: ControlClient? = try invocation.connect()
        while true {
            let isRetry: Bool = first == nil
            do throws(Failure) {
                let client: ControlClient =
                    if let client = first.take() { client } else { try invocation.connect() }
                return (try request(on: client), client)
            } catch {
                // A restarted node cannot join a session until its room has a quorum again.
                let codes: [String] =
                    ["closed", "stopped", "notRunning"]
                    + (isRetry ? ["suspended", "timedOut"] : [])
                guard codes.contains(error.code), !isOverdue else { throw error }
                notify("the node has stopped; waiting for it to return")
                usleep(200_000)
            }
        }
    }

    private mutating func request(on client: ControlClient) throws(Failure) -> LockInfo {
        _ = try client.send(
            .acquireLock(
                name: invocation.operands[0],
                session: invocation.value("--session"),
                timeoutMilliseconds: deadline.map {
                    Int(max(($0 - SystemClock.now()).milliseconds, 0).rounded(.up))
                }
            )
        )
        // The interval grows, because a thousand waiters would otherwise keep the node busy.
        var interval: Duration = .seconds(1)
        while true {
            let remaining: Duration = max((deadline ?? .distantFuture) - SystemClock.now(), .zero)
            if let reply = try client.nextEvent(within: min(interval, remaining + .seconds(1))) {
                return try reply.decode()
            }
            try explainWait()
            interval = min(interval * 2, .seconds(30))
        }
    }

    /// Throws if the timeout has passed, and the node does not answer or is still entering its room.
    private mutating func explainWait() throws(Failure) {
        do throws(Failure) {
            let status: Status = try invocation.ask(.status, within: .seconds(2)).decode()
            guard status.room?.phase == .joined else {
                notify("waiting for the node to enter its room")
                throw Failure(
                    "timedOut",
                    "the lock was not granted in time, because the node is in no room yet",
                    hint: "see 'huddle status'"
                )
            }
            if status.room?.isPrimary != true, status.room?.transfer != nil {
                notify(
                    "waiting for the node to catch up with the room; 'huddle status' shows the progress"
                )
            } else if status.room?.isPrimary != true {
                let missing: String =
                    status.room?.waitsFor?.text.map { ", which needs \($0.printable)" } ?? ""
                let condition: String =
                    status.room?.waitsFor?.haveLostWrites == true
                    ? "to go on without those writes" : "if its members are gone for good"
                notify(
                    "waiting for the room's primary side\(missing); \(condition), run 'huddle adopt'"
                )
            } else if isatty(2) == 1 {
                notify("waiting for the lock '\(invocation.operands[0].printable)'")
            }
        } catch {
            if isOverdue { throw error }
        }
    }

    private mutating func notify(_ text: String) {
        if exchange(&lastNotice, with: text) != text { Terminal.log("huddle: \(text)") }
    }
}
