import MeshWire

/// Chooses the position of a final write that a node without a disk keeps in its room's record.
///
/// After a restart, that position shows whether the other members lack a write that only this node had.
/// Storing it for every write would be as slow as a database. So it is stored for the first write in a
/// view, which no member outside that view has, and for the last one when the view ends or the node stops.
struct WriteWitness {
    private(set) var recorded: Position
    private var latest: Position

    init(recorded: Position) {
        self.recorded = recorded
        latest = recorded
    }

    /// Notes a final write, and returns whether the record has changed by that.
    mutating func didLog(at position: Position) -> Bool {
        // A node that catches up with an outdated state sees earlier writes again.
        latest = max(latest, position)
        return latest.epoch != recorded.epoch && record()
    }

    /// Notes the end of a view, and returns whether the record has changed by that.
    ///
    /// `primaryHead` is the end of the log if the present view is primary. The room has given up whatever lies beyond it.
    mutating func didEndView(primaryHead: Position?) -> Bool {
        if let primaryHead, latest > primaryHead { latest = .zero }
        return record()
    }

    private mutating func record() -> Bool { exchange(&recorded, with: latest) != latest }
}
