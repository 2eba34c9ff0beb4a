import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshWire

/// `huddle up --join-file`: joins with the invitation in a file, unless the node has a room with others.
struct JoinFile {
    /// The least time between two attempts.
    private static let spacing: Duration = .seconds(1)

    private let path: String

    init?(_ invocation: Invocation) throws(Failure) {
        guard let path = invocation.value("--join-file") else { return nil }
        if let other = ["--room", "--no-room"].first(where: invocation.has) {
            throw .usage("--join-file and \(other) cannot be used together", command: "up")
        }
        self.path = path
    }

    /// Joins with a node that is starting; the file is read only now, so it may be deleted afterward.
    func join(_ node: Node, at addresses: [SocketAddress]) async throws(Failure) -> Room {
        let text: String = try JoinCommand.readFile(path)
        do {
            var invitation: Invitation = try Invitation(text)
            invitation.addresses = addresses
            return try await node.join(invitation)
        } catch {
            var failure: Failure = Failure(error)
            failure.message = "\(path.printable): \(failure.message)"
            throw failure
        }
    }

    /// Repeats ``join(_:at:)`` until the inviter is there, or the node is told to end.
    func keepJoining(
        _ node: Node,
        at network: LateNetwork,
        until ending: Ending,
        onFailure: @escaping @Sendable (String) async -> Void
    ) async throws -> Room {
        let attempts: Task<Room, any Error> = Task {
            while true {
                let start: ContinuousClock.Instant = .now
                do throws(Failure) {
                    return try await join(node, at: network.knownAddresses)
                } catch {
                    guard let obstacle = obstacle(behind: error) else { throw error }
                    await onFailure(obstacle)
                }
                try await Task.sleep(until: start + Self.spacing)
            }
        }
        ending.followSignals()
        ending.onEnd { attempts.cancel() }
        return try await attempts.value
    }

    /// Whether a running node has no room that it should keep.
    static func isNeeded(_ status: Status) -> Bool {
        status.room?.phase != .joined || status.room?.isUnused == true
    }

    /// Joins with a node that is running already, if that is needed.
    func join(
        through client: ControlClient,
        at addresses: [SocketAddress]
    ) throws(Failure) -> Greeting {
        if Self.isNeeded(try client.ask(.status).decode()) {
            _ = try client.join(JoinCommand.readFile(path), at: addresses.map(\.description))
        }
        return Greeting(try client.ask(.status).decode())
    }

    func keepJoining(
        through client: ControlClient,
        at addresses: [SocketAddress]
    ) throws(Failure) -> Greeting {
        var reported: String?
        while true {
            do {
                return try join(through: client, at: addresses)
            } catch {
                guard let obstacle = obstacle(behind: error) else { throw error }
                if exchange(&reported, with: obstacle) != obstacle {
                    Terminal.log("waiting for \(obstacle.printable)")
                }
            }
            _ = try client.nextEvent(within: Self.spacing)
        }
    }

    /// Returns what a failed attempt has to wait for, or `nil` if another would fail in the same way.
    private func obstacle(behind failure: Failure) -> String? {
        func isAny(of errors: JoinError...) -> Bool {
            errors.contains { Failure($0).code == failure.code }
        }
        let anywhere: SocketAddress = SocketAddress(127, 0, 0, 1, port: 1)
        if isAny(of: .notFound, .unreachable(address: anywhere), .busy) {
            return "the inviter (\(failure.message))"
        }
        if isAny(of: .notAdmitted, .roomFull) { return "the room (\(failure.message))" }
        // The answer to a link may have been lost. A code is not tried again, because that costs a guess.
        let isLink: Bool = (try? JoinCommand.readFile(path))?.contains("huddle:?") == true
        return isLink && isAny(of: .unconfirmed)
            ? "the inviter (its link is used up, or its answer was lost)" : nil
    }
}
