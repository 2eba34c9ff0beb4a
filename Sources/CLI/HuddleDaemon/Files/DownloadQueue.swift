import Huddle
import MeshWire

/// Decides which accepted files are fetched now; each of those holds a file open.
struct DownloadQueue {
    /// Downloads that wait for an absent sender do not count against this.
    private static let activeLimit: Int = 32
    private static let openLimit: Int = 256

    private var queued: [Offer] = []
    private var running: [String: (content: ContentID, progress: TransferProgress?)] = [:]

    /// The number of running downloads that do not wait for a holder.
    var activeCount: Int { running.values.count { $0.progress?.phase != .blocked } }

    func progress(of offer: Offer) -> TransferProgress? { running[offer.key]?.progress }

    mutating func add(_ offer: Offer) {
        if running[offer.key] == nil, !queued.contains(where: { $0.key == offer.key }) {
            queued.append(offer)
        }
    }

    /// Returns a download to start; two of one content take turns.
    mutating func next() -> Offer? {
        guard !queued.isEmpty, running.count < Self.openLimit,
            activeCount < Self.activeLimit
        else { return nil }
        let busy: Set<ContentID> = Set(running.values.map(\.content))
        guard let index = queued.firstIndex(where: { !busy.contains($0.attachment.content) })
        else { return nil }
        running[queued[index].key] = (queued[index].attachment.content, nil)
        return queued.remove(at: index)
    }

    mutating func note(_ progress: TransferProgress, of offer: Offer) {
        running[offer.key]?.progress = progress
    }

    /// Takes a download out of the queue, unless it has started.
    mutating func cancel(_ offer: Offer) { queued.removeAll { $0.key == offer.key } }

    mutating func cancelAll() { queued = [] }

    mutating func didFinish(_ offer: Offer) { running[offer.key] = nil }
}
