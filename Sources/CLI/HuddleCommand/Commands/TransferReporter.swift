import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshWire

/// Tells a person who waits for a node how far it is with fetching the room's state.
struct TransferReporter {
    private static let interval: Duration = .seconds(3)

    private var reportedAt: ContinuousClock.Instant = .now - interval + .seconds(1)

    /// Writes a line now and then; most transfers end before the first one.
    mutating func report(_ transfer: Status.Transfer?) {
        guard let transfer, .now - reportedAt >= Self.interval else { return }
        reportedAt = .now
        Terminal.log(transfer.text.printable)
    }

    /// Asks the node at `socket`, and returns whether a transfer is under way.
    mutating func poll(_ socket: String) -> Bool {
        let status: Status? = try? ControlClient(path: socket).ask(.status, within: .seconds(1))
            .decode()
        report(status?.room?.transfer)
        return status?.room?.transfer != nil
    }
}

extension ControlClient {
    /// Joins a room, and waits for as long as its state arrives; the node gives up if that stalls.
    func join(_ target: String, at addresses: [String]) throws(Failure) -> ControlReply {
        let timeout: Duration = .seconds(60)
        let pending: Pending = try send(.joinRoom(target: target, addresses: addresses))
        var reporter: TransferReporter = TransferReporter()
        var deadline: ContinuousClock.Instant = .now + timeout
        while !hasInput, !waitReadable([descriptor], within: .milliseconds(250))[0] {
            try Signals.check()
            if reporter.poll(path) { deadline = .now + timeout }
            guard .now < deadline else { throw timeoutFailure(pending, after: timeout) }
        }
        return try answer(to: pending)
    }
}
