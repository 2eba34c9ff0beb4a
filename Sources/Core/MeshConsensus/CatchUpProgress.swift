/// How far a process is with the state that it must exchange before it can be in one view with the others.
package struct CatchUpProgress: Hashable, Sendable {
    package enum Direction: Sendable {
        /// It fetches the room's state.
        case receiving
        /// The winner of a merge fetches this side's state.
        case sending
    }

    package let direction: Direction
    /// From 0 to 99.
    package let percent: Int

    init(_ direction: Direction, percent: UInt8) {
        self.direction = direction
        self.percent = min(Int(percent), 99)
    }
}
