import MeshEngine
import MeshWire

/// Finds the locks of one room that a write is made under, on any thread.
struct FenceScope: Sendable {
    let room: UInt64?
    /// The grants of the environment; `nil` if they are malformed.
    let inherited: [Fence]?

    /// Returns the terms of a write that the current task makes, under the locks that it holds.
    func terms(isFinal: Bool?) throws(HuddleError) -> WriteTerms {
        guard let inherited else {
            throw HuddleError(
                .refused,
                "the environment variable \(Fence.variable) is malformed",
                hint: "leave it as 'huddle lock' has set it, or unset it"
            )
        }
        var terms: WriteTerms = WriteTerms(isFinal: isFinal)
        for fence in inherited + Fence.held
        where fence.room == room && !terms.fences.contains(fence) {
            terms.fences.append(fence)
        }
        guard terms.fences.count <= Fence.limit else {
            throw HuddleError(.tooLarge, "a write can be under at most \(Fence.limit) locks")
        }
        return terms
    }
}
