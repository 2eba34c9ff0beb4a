import Huddle
import MeshCrypto
import MeshEngine
import MeshWire

/// Who can receive files at one moment, and what they are called.
struct RecipientList: Sendable {
    let directory: MemberDirectory
    /// The nodes in the files' session, without programs, which fetch files only for others.
    private let participants: [NodeID]
    /// The peers with a connection while the node has no view after a restart, and so expires nobody.
    private let connected: [NodeID]?

    init(in session: Session?, of node: Node, directory: MemberDirectory) async {
        let programs: [NodeID] = directory.entries.filter(\.isProgram).map(\.key)
        self.directory = directory
        participants =
            await session?.participants.map(\.node).filter { !programs.contains($0) } ?? []
        connected =
            await node.room?.view?.leader != nil
            ? nil : await node.read(\.network.status).links.map(\.process.nodeID)
    }

    func recipients(
        of offer: Offer,
        reports: [NodeID: ProgressReports.Entry]
    ) -> [FileInfo.Recipient] {
        keys(of: offer, reports: reports).sorted().map { peer in
            FileInfo.Recipient(
                name: directory.name(of: peer),
                fingerprint: peer.fingerprint,
                state: reports[peer]?.state ?? .offered,
                bytesDone: min(reports[peer]?.bytes ?? 0, offer.attachment.size),
                isReachable: participants.contains(peer) && connected?.contains(peer) != false,
                label: directory.label(of: peer, in: .recipients)
            )
        }
    }

    /// Whether every recipient, and at least one, has received or declined an offer.
    ///
    /// With `ignoringAbsent`, a member who has gone counts only if the offer names it.
    func isFinished(
        _ offer: Offer,
        reports: [NodeID: ProgressReports.Entry],
        ignoringAbsent: Bool
    ) -> Bool {
        let awaited: [NodeID] = keys(of: offer, reports: reports).filter {
            !ignoringAbsent || participants.contains($0) || offer.attachment.recipients.contains($0)
        }
        return !awaited.isEmpty
            && awaited.allSatisfy { [.complete, .declined].contains(reports[$0]?.state) }
    }

    /// Who sent an offer; the label tells namesakes apart.
    func sender(of offer: Offer) -> (name: String, label: String?) {
        let key: NodeID = directory.person(of: offer.sender)
        let (name, label): (String, String?) = (
            directory.name(of: key), directory.label(of: key, in: .recipients)
        )
        guard let guest = offer.guest else { return (name, label) }
        return (GuestList.label(guest, via: name), label.map { GuestList.label(guest, via: $0) })
    }

    func summary(of offer: Offer) -> OfferSummary {
        let sender: (name: String, label: String?) = sender(of: offer)
        return OfferSummary(id: offer.id, name: offer.name, from: sender.label ?? sender.name)
    }

    private func keys(of offer: Offer, reports: [NodeID: ProgressReports.Entry]) -> Set<NodeID> {
        let named: [NodeID] = offer.attachment.recipients
        return Set(named.isEmpty ? participants + reports.keys : named).subtracting([offer.sender])
    }
}
