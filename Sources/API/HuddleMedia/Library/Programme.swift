import MeshPlayback
package import MeshTimeline
package import MeshWire

/// What this node can play, in the order in which its user named it, beside what the session has on.
///
/// Everybody brings copies of their own, under names of their own. Which of them is meant is found by what the
/// others say of theirs.
package struct Programme: Sendable {
    /// The user's copies.
    package let items: [MediaItem]

    package init(_ items: [MediaItem]) {
        self.items = items
    }

    /// The playlist that these copies make, for a session that has none.
    package var entries: [PlaylistEntry] {
        items.enumerated().map { index, item in
            PlaylistEntry(id: UInt64(index) + 1, item: item.id, card: item.card)
        }
    }

    /// The copy that goes with what is on; `nil` if there is none.
    package func index(for item: ItemID, in state: PlaybackState) -> Int? {
        if let index = items.firstIndex(where: { $0.id == item }) { return index }
        let cards = Self.cards(of: item, in: state)
        let place = state.playlist.firstIndex { $0.item == item }
        // Who brought one film wants to see that one, whatever the others call it.
        if items.count == 1, state.playlist.count <= 1 { return 0 }
        func find(_ isMeant: (MediaItem, ItemCard) -> Bool) -> Int? {
            let matches = items.indices.filter { index in
                cards.contains { isMeant(items[index], $0) }
            }
            // URLs often share a file name, such as index.m3u8.
            return matches.first { $0 == place } ?? matches.first
        }
        return find { ItemMatch($0.card, $1) == .same }
            ?? find { !$1.title.isEmpty && Self.folded($0.fileName) == Self.folded($1.title) }
            // Two lists of the same length are the same films in another cut.
            ?? place.flatMap { items.count == state.playlist.count ? $0 : nil }
    }

    /// What is said of an item by those who have it on, and by the playlist.
    private static func cards(of item: ItemID, in state: PlaybackState) -> [ItemCard] {
        state.seats.filter { $0.item == item }.map(\.card)
            + state.playlist.filter { $0.item == item }.map(\.card)
    }

    /// Names are a hint only, so they are compared as people read them.
    private static func folded(_ title: String) -> String {
        // A title without its ending: one person's file is an .mkv, another's an .mp4.
        let name = title.lowercased()
        guard let dot = name.lastIndex(of: "."), dot != name.startIndex else { return name }
        return String(name[..<dot])
    }
}
