import HuddleStorage
import MeshEngine
import MeshMessaging

/// Holds the answers to commands back while the room's record is being saved.
///
/// A node without a database notes a final write in that record. If it answered first and then crashed,
/// the room could go on without that write, and nobody would know.
final class AnswerGate {
    private let port: DriverPort
    private let storage: RoomStorage
    private var pendingSaves: Int = 0
    private var held: [(request: RequestID, event: Event)] = []

    init(port: DriverPort, storage: RoomStorage) {
        self.port = port
        self.storage = storage
    }

    /// Holds answers until the disk has finished the operations so far, or turns out to hang.
    func closeUntilSaved() {
        pendingSaves += 1
        _ = port.spawn { _ in await self.openWhenSaved() }
    }

    func answer(_ request: RequestID, with event: Event) {
        guard pendingSaves > 0 else { return port.answer(request, with: event) }
        held.append((request, event))
    }

    private func openWhenSaved() async {
        await storage.flush()
        pendingSaves -= 1
        guard pendingSaves == 0 else { return }
        for answer in exchange(&held, with: []) { port.answer(answer.request, with: answer.event) }
    }
}
