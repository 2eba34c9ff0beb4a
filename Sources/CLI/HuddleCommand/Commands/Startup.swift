import HuddleConsole
import HuddleDesktop
import MeshWire
import Synchronization

/// How far a starting node is, for `huddle status` and the service manager.
final class Startup: Sendable {
    private struct State {
        var isDone: Bool = false
        var obstacle: String?
    }

    private let state: Mutex<State> = Mutex(State())
    /// A detached node may have inherited the notification socket of the service that ran the command.
    private let isService: Bool

    init(isDetached: Bool) { isService = !isDetached }

    var isRunning: Bool { state.withLock { !$0.isDone } }

    /// What the node waits for, in words.
    var missing: [String] { state.withLock { $0.obstacle.map { [$0] } ?? [] } }

    func wait(for obstacle: String) {
        guard state.withLock({ exchange(&$0.obstacle, with: obstacle) }) != obstacle else { return }
        Terminal.log("waiting for \(obstacle.printable)")
        if isService { ServiceManager.notify(status: "waiting for \(obstacle.printable)") }
    }

    func finish() { state.withLock { $0 = State(isDone: true) } }

    func announce(_ greeting: Greeting) {
        if isService { ServiceManager.notifyReady(status: greeting.logLine) }
    }

    func announceStop() { if isService { ServiceManager.notifyStopping() } }
}
