import MeshEngine
import MeshMessaging
import MeshNet

/// Passes a reliable send straight to the engine, for a task that runs in one of the node's turns.
///
/// It is sendable because the loop runs a task only on the node's thread, and never in the middle of the
/// node's own work. Entering the actor would cost two checks and an allocation for each message.
struct DirectSender: @unchecked Sendable {
    private let port: DriverPort

    init(_ port: DriverPort) { self.port = port }

    /// The caller must have seen that ``EventLoop/isInTurn`` holds.
    @inline(__always)
    func post(_ message: inout OutboundMessage, _ unattended: Unattended) {
        port.post(&message, unattended)
    }
}
