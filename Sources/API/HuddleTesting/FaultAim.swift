/// Narrows the faults that ``RandomFaults`` draws.
///
/// The default draws nothing more, so seeds keep their schedules.
package struct FaultAim: Sendable {
    /// How a partition treats its nodes.
    package enum Shape: String, CaseIterable, Sendable {
        /// Cuts up to half of the nodes off from the others.
        case split
        case isolate
        /// Splits the others in two, while one node still reaches all.
        case bridge
        /// Drops what one node sends, or what it receives.
        case oneway
    }

    /// Stands for whichever node leads when the fault begins.
    package static let leader: Int = -1

    /// In milliseconds.
    package var lengths: ClosedRange<Int>?
    package var targets: [Int]?
    package var shapes: [Shape] = [.split]

    package init() {}
}
