import MeshMessaging
import MeshWire

/// Owns the hosted states that this node has opened in one session.
final class HostedStateService {
    /// Sets their latest values apart from the application's own.
    private static let prefix: String = "\u{1}"
    private static let nameLimit: Int = LatestValues.nameBytes - prefix.utf8.count

    private let session: SessionContext
    private let host: HostTracker
    private let latest: LatestService
    /// In the order of opening, so that a simulation repeats.
    private var replicas: [(name: String, replica: HostedReplica)] = []

    init(_ session: SessionContext, host: HostTracker, latest: LatestService) {
        self.session = session
        self.host = host
        self.latest = latest
    }

    func open(_ name: String, initial: [UInt8]) async throws(MessengerError) -> HostedCopy {
        guard (1...Self.nameLimit).contains(name.utf8.count) else {
            throw .badChannel(limit: Self.nameLimit)
        }
        let key: String = Self.prefix + name
        // Claims the name, or says why that is impossible.
        if replica(key) == nil { try await latest.set([], named: key) }
        if let known = replica(key) { return known.copy }
        let opened: HostedReplica = HostedReplica(key, initial: initial, in: session)
        replicas.append((key, opened))
        review()
        return opened.copy
    }

    /// Follows a change of the host, the participants or the local participation.
    func review() {
        guard !replicas.isEmpty else { return }
        let current: ParticipantID? = host.current.host?.participantID
        for (_, replica) in replicas { replica.review(host: current) }
    }

    func receive(_ value: [UInt8]?, named name: String, from sender: ParticipantID) {
        if let value { replica(name)?.receive(value, from: sender) }
    }

    private func replica(_ name: String) -> HostedReplica? {
        replicas.first { $0.name == name }?.replica
    }
}
