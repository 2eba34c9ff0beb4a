import MeshWire

/// How far a log follows the chain of primary views.
///
/// This is Raft's last term and index, with the entries of other views left out. Of the logs in a quorum,
/// the one that is furthest ahead has every entry that a primary view has committed.
struct PrimaryMark: Hashable, Sendable {
    /// The last entry of the newest primary view that rests on votes alone.
    var elected: Position = .zero
    /// The entry of the view that was last made primary without a quorum, or zero.
    var adoption: Position = .zero
    /// The last entry of the newest primary view since that adoption.
    var adopted: Position = .zero

    /// Takes the log's next entry, which belongs to `view`.
    mutating func advance(to position: Position, in view: View) {
        guard view.primary else { return }
        guard view.forced else { return elected = position }
        // The snapshots of earlier versions do not record an adoption, so a replay must not either.
        guard view.rules >= .finalWrites else { return }
        if position == view.start, view.required.isEmpty || adoption == .zero {
            adoption = position
        }
        adopted = position
    }

    /// An adopted side never overtakes one that has gone on with a quorum.
    func isAhead(of other: PrimaryMark) -> Bool {
        (elected, adopted) > (other.elected, other.adopted)
    }
}

extension PrimaryMark: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(elected, adoption, adopted) }

    init(reading reader: inout ByteReader) throws(WireError) {
        try self.init(elected: reader.take(), adoption: reader.take(), adopted: reader.take())
    }
}
