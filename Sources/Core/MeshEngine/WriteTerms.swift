package import MeshWire

/// What a caller asks of a write besides its content.
package struct WriteTerms: Hashable, Sendable {
    /// Whether it requires the primary side; `nil` leaves that to the room's policy.
    package var isFinal: Bool?
    /// The grants that must still hold; a write that has any is final.
    package var fences: [Fence]

    package init(isFinal: Bool? = nil, fences: [Fence] = []) {
        self.isFinal = isFinal
        self.fences = fences
    }
}
