import Huddle
import HuddleClient
import MeshCrypto
import MeshEngine
import MeshWire

// What several services ask of their node.
extension Node {
    /// Whether this node came into its room by a temporary invitation.
    package var isTemporaryMember: Bool {
        read(\.stay.members.all).contains { $0.isLocal && $0.isTemporary }
    }

    /// Waits on the node's clock, which is virtual in a simulation; throws if the task is cancelled.
    nonisolated func pause(for duration: Duration) async throws(CancellationError) {
        await sleep(for: duration)
        if Task.isCancelled { throw CancellationError() }
    }

    func requireRoom() throws(HuddleError) -> Room {
        if room == nil, let transfer = read(\.stay.primary.transfer) {
            throw HuddleError(
                .noRoom,
                "this node has not joined yet; it is \(transfer.text)",
                hint: "wait for that"
            )
        }
        guard let room else { throw read(\.membership.rejection)?.error ?? .noRoom }
        return room
    }

    /// A hash, because the room's own identifier serves as a key.
    func publicRoomID() async -> String? {
        await room?.shared.playback.fingerprint(of: []).map { hexadecimal($0.bytes.prefix(8)) }
    }

    /// The error for a request or subscription whose room is gone.
    var departureFailure: ControlFailure {
        guard !isStopped else {
            return ControlFailure(
                "closed",
                "the node has stopped",
                hint: "restart it with 'huddle up --detach'",
                exit: 4
            )
        }
        return ControlFailure(
            "noRoom",
            read(\.membership.exit)?.explanation ?? "this node has left the room",
            hint: "run this command again once the node is in a room"
        )
    }

    /// The error for a subscription whose session is over.
    var endOfSessionFailure: ControlFailure {
        guard room != nil, !isStopped else { return departureFailure }
        return ControlFailure(
            "noSession",
            "the session has ended, or this node has left it",
            hint: "run 'huddle sessions' to list the active sessions"
        )
    }
}

extension RoomExit {
    /// Why the room is left, if it was not this node's wish.
    var explanation: String? {
        switch self {
        case .leaving: nil
        case .removed: "the room removed this node"
        case .evicted: LogEvent.evicted
        case .full: "the room is full"
        case .duplicateIdentity:
            "another machine uses this node's identity: \(NodeLog.cloneAdvice)"
        }
    }
}

extension NodeID {
    /// A node's name, or the start of its fingerprint if it shows none.
    func displayName(_ name: String) -> String { name.isEmpty ? shortFingerprint : name }
}
