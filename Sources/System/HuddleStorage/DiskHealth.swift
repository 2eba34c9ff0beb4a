import MeshConsensus
import MeshNet
import MeshWire
import Synchronization

/// What went wrong on a node's disk; the disk's thread writes it, and the node reads it.
final class DiskHealth: Sendable {
    enum Part { case record, state }

    private struct State {
        var failures: [Part: String] = [:]
        var isFull: Bool = false
        var notes: [String] = []
        /// When the running operation began.
        var busySince: Instant?
    }

    private static let noteLimit: Int = 8

    private let state: Mutex<State> = Mutex(State())

    /// Why the room is not being stored, if it is not.
    var failure: String? {
        hang.map { "the disk has not finished a write for \($0.components.seconds) s" } ?? self[
            .record
        ] ?? self[.state]
    }

    /// How long the running operation has taken, if that is too long.
    var hang: Duration? {
        state.withLock { $0.busySince }.map { SystemClock.now() - $0 }.flatMap {
            $0 >= StorageWrite.timeout ? $0 : nil
        }
    }

    /// The damage that was found since the start, oldest first.
    var notes: [String] { state.withLock { $0.notes } }

    /// Why the last write of a part failed.
    subscript(part: Part) -> String? {
        get { state.withLock { $0.failures[part] } }
        set {
            state.withLock {
                $0.failures[part] = newValue
                if part == .state { $0.isFull = false }
            }
        }
    }

    /// Whether the last write of the state has failed for lack of space, and so has changed nothing.
    var isFull: Bool {
        get { state.withLock { $0.isFull } }
        set { state.withLock { $0.isFull = newValue } }
    }

    func note(_ text: String) {
        state.withLock {
            if !$0.notes.contains(text) { $0.notes = $0.notes.suffix(Self.noteLimit - 1) + [text] }
        }
    }

    /// Removes a note that is no longer true.
    func retract(_ text: String) { state.withLock { $0.notes.removeAll { $0 == text } } }

    /// Runs an operation on a real disk, and watches how long it takes.
    func watch(_ operation: () -> Void) {
        state.withLock { $0.busySince = SystemClock.now() }
        operation()
        state.withLock { $0.busySince = nil }
    }
}
