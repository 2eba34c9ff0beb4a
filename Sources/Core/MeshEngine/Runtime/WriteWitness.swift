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
    mutating func didApply(at position: Position) -> Bool {
        latest = position
        return position.epoch != recorded.epoch && record()
    }

    /// Notes a new view, and returns whether the record has changed by that.
    ///
    /// `primaryState` is the applied position if the view is primary. The room has given up whatever lies beyond it.
    mutating func didChangeView(primaryState: Position?) -> Bool {
        if let primaryState, latest > primaryState { latest = .zero }
        return record()
    }

    private mutating func record() -> Bool { exchange(&recorded, with: latest) != latest }
}
