import Synchronization

/// Holds the view at which the room answered a replica's write, until that replica has followed it.
///
/// A slow replica skips views, and a later snapshot would hide the results of its own commands. The node
/// stores this view before it makes a newer one, so a replica that looks here first never skips it.
final class AnsweredView: Sendable {
    private let view: Mutex<LogView?> = Mutex(nil)

    func store(_ answered: LogView) { view.withLock { $0 = answered } }

    func take() -> LogView? { view.withLock { $0.take() } }
}
