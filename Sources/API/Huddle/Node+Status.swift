import MeshCrypto
package import MeshEngine
package import MeshFaults
import MeshNet
import MeshSession
package import MeshWire

// What status reports and experiments ask of a running node.

extension Node {
    /// The engine's state in figures.
    package var status: EngineStatus { engine.status }

    /// The present instant, as the run loop read it.
    package var now: Instant { loop.turnInstant }

    /// The open invitations' slots, sorted.
    package var openSlots: [UInt8] { invites.keys.sorted() }

    /// The name that a node shows in the room; empty if it shows none.
    package func name(of node: NodeID) -> String {
        let member = engine.room?.members.first { $0.process.nodeID == node }
        return member.map { shown($0.process).profile.name } ?? ""
    }

    /// The room's name.
    package var nameOfRoom: String { currentRoomName }

    /// A digest of the whole replicated state: alike on two members means the same state.
    package var stateDigest: Digest? {
        guard let room = engine.room else { return nil }
        return Digest(Hash.plain(room.snapshot().raw, outputBytes: 32))
    }

    /// Reads or changes the fault rules in force.
    @discardableResult
    package func withFaults<Value: Sendable>(
        _ body: @Sendable (inout FaultRules) -> Value
    ) -> Value {
        socket.rules.expire(now: loop.turnInstant)
        return body(&socket.rules)
    }
}
