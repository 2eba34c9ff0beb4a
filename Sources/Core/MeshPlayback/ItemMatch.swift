import MeshWire
package import MeshTimeline

/// Whether two people have the same film on (`50-journal-and-playback.md` B10).
package enum ItemMatch: String, Hashable, Sendable {
    /// The bytes that were compared are the same.
    case same
    /// They last as long, to a second; perhaps another cut of the picture.
    case similar
    /// They do not.
    case differs
    /// One of them says too little of its copy.
    case unknown

    /// Compares what two participants say of their copies.
    package init(_ left: ItemCard, _ right: ItemCard) {
        let isHashed = left.fingerprint != .zero && right.fingerprint != .zero
        if isHashed, left.fingerprint == right.fingerprint {
            self = .same
        } else if left.duration == 0 || right.duration == 0 {
            self = isHashed && left.byteCount != right.byteCount ? .differs : .unknown
        } else {
            // Both are positive, so the difference fits.
            self = abs(left.duration - right.duration) <= 1_000_000_000 ? .similar : .differs
        }
    }
}
