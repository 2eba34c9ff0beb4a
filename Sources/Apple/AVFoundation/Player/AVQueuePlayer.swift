/// Plays one item after the other.
///
/// In a group session each participant has a queue of its own; those who come to the same item play it together.
@preconcurrency @MainActor
public class AVQueuePlayer: AVPlayer {
    /// A player with nothing on.
    public nonisolated override init() {
        super.init()
        core.actionAtItemEnd = .advance
    }

    /// A player of some items, the first of which is on.
    public nonisolated convenience init(items: [AVPlayerItem]) {
        self.init()
        core.changeQueue { $0 = items }
    }

    /// What is on and what comes, in this order.
    public nonisolated func items() -> [AVPlayerItem] { core.queue }

    /// Whether an item can be put behind another: not if it is there already.
    public nonisolated func canInsert(
        _ item: AVPlayerItem,
        after afterItem: AVPlayerItem?
    ) -> Bool {
        let items = items()
        return !items.contains(item) && (afterItem.map(items.contains) ?? true)
    }

    /// Puts an item behind another, or at the end.
    public nonisolated func insert(_ item: AVPlayerItem, after afterItem: AVPlayerItem?) {
        guard canInsert(item, after: afterItem) else { return }
        core.changeQueue { items in
            let place = afterItem.flatMap { items.firstIndex(of: $0) }.map { $0 + 1 }
            items.insert(item, at: place ?? items.endIndex)
        }
    }

    /// Takes an item out; if it is on, the next one comes.
    public nonisolated func remove(_ item: AVPlayerItem) {
        core.changeQueue { $0.removeAll { $0 === item } }
    }

    /// Takes all out.
    public nonisolated func removeAllItems() {
        core.changeQueue { $0 = [] }
    }

    /// Goes on with the next item.
    public nonisolated func advanceToNextItem() {
        core.changeQueue { if !$0.isEmpty { $0.removeFirst() } }
    }
}
