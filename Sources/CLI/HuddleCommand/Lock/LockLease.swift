import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// Follows the lease of a granted lock on this process's clock, so that a node that hangs cannot prolong it.
struct LockLease {
    private static let checkInterval: Duration = .milliseconds(500)

    private let client: ControlClient
    private let lock: Int
    private var end: Instant
    private var lastCheck: Instant = SystemClock.now()
    private var isCheckPending: Bool = false

    init(_ lock: Int, on client: ControlClient) {
        self.client = client
        self.lock = lock
        let info: LockInfo? = try? client.ask(.checkLock(lock: lock)).decode()
        end = lastCheck + .milliseconds(info?.validMilliseconds ?? 0)
    }

    /// Becomes readable when the node has news.
    var descriptor: Int32 { client.descriptor }

    /// Reads the node's lines, and asks it again when that is due; returns `false` if the lock is lost.
    mutating func renew() -> Bool {
        do {
            while let line = try client.nextEvent(within: .zero) {
                guard line.header.event == nil else { return false }
                end = lastCheck + .milliseconds(try line.decode(LockInfo.self).validMilliseconds)
                isCheckPending = false
            }
            if !isCheckPending, SystemClock.now() >= lastCheck + Self.checkInterval {
                lastCheck = SystemClock.now()
                isCheckPending = true
                _ = try client.send(.checkLock(lock: lock))
            }
            return SystemClock.now() < end
        } catch {
            return false
        }
    }

    /// Waits briefly for the room to know, so that a node that is stopped next has passed the lock on.
    func release() { _ = try? client.ask(.releaseLock(lock: lock), within: .milliseconds(1500)) }
}
