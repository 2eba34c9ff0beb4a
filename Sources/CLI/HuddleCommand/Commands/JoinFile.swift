import Huddle
import HuddleConsole
import HuddleControl

/// `huddle up --join-file`: joins with the invitation in a file, unless the node has a room with others.
struct JoinFile {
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

    /// Does the same for a node that is running already.
    func join(
        through client: ControlClient,
        at addresses: [SocketAddress]
    ) throws(Failure) -> Greeting {
        var status: Status = try client.ask(.status).decode()
        if status.room?.phase != .joined || status.room?.isUnused == true {
            let hints: [String] = addresses.map(\.description)
            let request: Request = .joinRoom(
                target: try JoinCommand.readFile(path),
                addresses: hints
            )
            try client.ask(request, within: .seconds(60))
            status = try client.ask(.status).decode()
        }
        return Greeting(status)
    }
}
