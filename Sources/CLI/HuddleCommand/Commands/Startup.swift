import HuddleConsole
import HuddleControl
import HuddleDesktop
import MeshWire
import Synchronization

/// How far a starting node is, for `huddle status` and the service manager.
final class Startup: Sendable {
    private struct State {
        var isDone: Bool = false
        var obstacle: String?
    }

    /// A node that waits longer for its room counts as ready, so that the machine can finish its boot.
    private static let readyTimeout: Duration = .seconds(10)

    private let state: Mutex<State> = Mutex(State())
    /// A detached node may have inherited the notification socket of the service that ran the command.
    let isService: Bool

    init(isDetached: Bool) { isService = !isDetached && environment("NOTIFY_SOCKET") != nil }

    var isRunning: Bool { state.withLock { !$0.isDone } }

    /// What the node waits for, in words.
    var missing: [String] { state.withLock { $0.obstacle.map { [$0] } ?? [] } }

    func wait(for obstacle: String) {
        guard state.withLock({ exchange(&$0.obstacle, with: obstacle) }) != obstacle else { return }
        Terminal.log("waiting for \(obstacle.printable)")
    }

    /// Keeps the service manager's status line current for as long as the process runs.
    func report(_ daemon: Daemon) {
        guard isService else { return }
        Task {
            let deadline: ContinuousClock.Instant = .now + Self.readyTimeout
            var shown: String?
            var isOverdue: Bool = false
            while true {
                try await Task.sleep(for: .seconds(1))
                let line: String = await daemon.status().summary.printable
                if exchange(&shown, with: line) != line { ServiceManager.notify(status: line) }
                if isRunning, .now >= deadline, !exchange(&isOverdue, with: true) {
                    ServiceManager.notifyReady(status: line)
                }
            }
        }
    }

    func finish(_ daemon: Daemon) async {
        state.withLock { $0 = State(isDone: true) }
        if isService { ServiceManager.notifyReady(status: await daemon.status().summary.printable) }
    }

    func announceStop() { if isService { ServiceManager.notifyStopping() } }
}
