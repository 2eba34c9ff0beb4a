import MeshEngine
import MeshPlayback
import MeshWire
import Synchronization

/// The map from a node's clock to the one that its room shares; any thread may read it.
final class SharedClock: Sendable {
    private let state: Mutex<ClockMap?> = Mutex(nil)

    /// `nil` until it is known, and after the stay in the room.
    fileprivate(set) var map: ClockMap? {
        get { state.withLock { $0 } }
        set { state.withLock { $0 = newValue } }
    }
}

/// Keeps the room's clock for one stay.
struct ClockService {
    let shared: SharedClock = SharedClock()

    private let room: RoomContext

    init(_ room: RoomContext) { self.room = room }

    func update(_ map: ClockMap?) { shared.map = room.isOver ? nil : map }

    /// Keeps the clock synchronized from now on, and waits until it is.
    func synchronize() async throws(HuddleError) {
        room.port.handle(.synchronizeClock)
        _ = try await wait()
    }

    func wait() async throws(HuddleError) -> ClockMap {
        let port: any EnginePort = room.port
        let deadline: Instant = port.now + .seconds(5) + port.roundTrip * 4
        while port.now < deadline {
            try room.require()
            if let map = shared.map { return map }
            guard !Task.isCancelled else { throw .cancelled }
            await port.sleep(for: .milliseconds(50))
        }
        throw .unresponsive("cannot synchronize the clock: the room's leader is not responding")
    }
}
