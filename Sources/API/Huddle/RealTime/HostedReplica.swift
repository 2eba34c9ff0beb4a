import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Keeps one ``HostedCopy`` in step with the host's, and takes the value over when this node becomes the host.
///
/// Every participant shows its copy as a latest value, and no copy's age ever falls. The host shows each
/// update. The others show theirs only as an offer, to a new host or to one that turns out to be behind.
final class HostedReplica {
    private struct Report {
        /// The host to which the copy is offered; `nil` if the sender is the host.
        let successor: ParticipantID?
        let version: HostedVersion

        init(successor: ParticipantID?, version: HostedVersion) {
            self.successor = successor
            self.version = version
        }

        init(decoding bytes: [UInt8]) throws(WireError) {
            var reader: ByteReader = ByteReader(bytes.raw)
            let _: UInt64 = try reader.read()
            let addressee: ParticipantID = try reader.read()
            successor = addressee == .zero ? nil : addressee
            version = HostedVersion(
                age: try reader.read(),
                payload: try reader.readBlob(limit: HostedVersion.payloadLimit)
            )
        }

        /// A receiver ignores a repeated latest value, so `serial` makes each report differ.
        func encode(serial: UInt64) -> [UInt8] {
            var writer: ByteWriter = ByteWriter()
            writer.write(serial)
            writer.write(successor ?? .zero)
            writer.write(version.age)
            writer.writeBlob(version.payload)
            return writer.bytes
        }
    }

    private enum Role: Equatable {
        case outside
        case follower(of: ParticipantID)
        case successor
        case host
    }

    /// How long a new host waits for the offer of a participant that has not opened the state.
    private static let offerTimeout: Duration = .seconds(1)

    private(set) lazy var copy: HostedCopy = makeCopy()

    private let name: String
    private let initial: [UInt8]
    private let session: SessionContext
    private let port: any EnginePort
    private var local: ParticipantID?
    private var role: Role = .outside
    private var shownRevision: UInt64?
    private var timer: Task<Void, Never>?

    /// `name` is that of the latest value.
    init(_ name: String, initial: [UInt8], in session: SessionContext) {
        self.name = name
        self.initial = initial
        self.session = session
        port = session.port
    }

    /// Follows the session's host and participants.
    func review(host: ParticipantID?) {
        let me: ParticipantID? = session.local?.participantID
        let isSameParticipant: Bool = exchange(&local, with: me) == me
        copy.setPrimary(session.room.view?.isPrimary == true)
        guard let me, let host else { return become(.outside) }
        guard host == me else {
            guard role != .follower(of: host) || !isSameParticipant else { return }
            become(.follower(of: host))
            if let shown = report(of: host), shown.successor == nil { copy.adopt(shown.version) }
            return show(offeredTo: host)
        }
        if role != .successor && role != .host || !isSameParticipant { beginTakeover() }
        if role == .successor { takeOver(isTimeUp: false) }
    }

    func receive(_ bytes: [UInt8], from sender: ParticipantID) {
        guard let report = try? Report(decoding: bytes) else { return }
        switch role {
        case .follower(of: sender):
            // A host that was frozen can win the merge, and has then missed the play.
            guard report.successor == nil, !copy.adopt(report.version, updatedAt: port.now) else {
                return
            }
            if copy.contents.revision != shownRevision { show(offeredTo: sender) }
        case .successor: takeOver(isTimeUp: false)
        case .host:
            guard report.successor == local else { return }
            copy.adopt(report.version)
            // The sender may have ignored the last value, before it knew of this host.
            show(offeredTo: nil)
        case .follower, .outside: break
        }
    }

    private func makeCopy() -> HostedCopy {
        let notify: @Sendable (()) -> Void = port.callback { [weak self] in self?.showUpdate() }
        return HostedCopy(initial: initial) { notify(()) }
    }

    private func become(_ next: Role) {
        role = next
        timer.take()?.cancel()
        copy.setWritable(next == .host)
    }

    private func beginTakeover() {
        become(.successor)
        let timeout: Duration = Self.offerTimeout + port.roundTrip * 4
        timer = port.spawn { port in
            await port.sleep(for: timeout)
            if !Task.isCancelled { self.takeOver(isTimeUp: true) }
        }
    }

    private func takeOver(isTimeUp: Bool) {
        assert(role == .successor)
        let others: [ParticipantID] = (session.state?.participants ?? [])
            .filter { $0.isPresent && !$0.declinesHosting && $0.id != local }.map(\.id)
        let offers: [Report] = others.compactMap(report).filter { $0.successor == local }
        guard isTimeUp || offers.count == others.count else { return }
        for offer in offers { copy.adopt(offer.version) }
        become(.host)
        show(offeredTo: nil)
    }

    private func report(of participant: ParticipantID) -> Report? {
        port.latest(name, of: participant, in: session.id).flatMap { try? Report(decoding: $0) }
    }

    private func showUpdate() {
        if role == .host, copy.contents.revision != shownRevision { show(offeredTo: nil) }
    }

    private func show(offeredTo successor: ParticipantID?) {
        guard !port.isStopping else { return }
        let contents: HostedCopy.Contents = copy.contents
        let request: RequestID = port.takeRequest()
        let report: Report = Report(successor: successor, version: contents.version)
        shownRevision = contents.revision
        port.handle(
            .messaging(
                .setLatest(request, session.id, name: name, value: report.encode(serial: request))
            )
        )
    }
}
