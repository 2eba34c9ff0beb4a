import FoundationEssentials
import MeshEngine
import MeshSession
package import MeshWire

extension Fence {
    /// The grants under which the current task writes.
    @TaskLocal package static var held: [Fence] = []

    /// The variable in which `huddle lock` passes the grants to its command.
    package static let variable: String = "HUDDLE_FENCE"

    /// Reads fences that are separated by commas, or returns `nil` if the text has anything else.
    package static func list(_ text: String) -> [Fence]? {
        let parts: [Substring] = text.split(separator: ",")
        let fences: [Fence] = parts.compactMap { Fence(String($0)) }
        return fences.count == parts.count ? fences : nil
    }

    /// The grants of the environment; `nil` if the variable is malformed.
    static var inherited: [Fence]? { list(ProcessInfo.processInfo.environment[variable] ?? "") }
}

extension Node {
    /// Submits an application's write, under the locks that its task holds.
    func write(
        _ command: RoomCommand,
        in session: SessionKey,
        isFinal: Bool?
    ) async throws(HuddleError) -> Committed {
        try await submit(command, session: session, terms: terms(isFinal: isFinal))
    }

    /// Returns the terms of a write that the current task makes.
    func terms(isFinal: Bool?) throws(HuddleError) -> WriteTerms {
        guard let inherited = configuration.inheritedFences else {
            throw HuddleError(
                .refused,
                "the environment variable \(Fence.variable) is malformed",
                hint: "leave it as 'huddle lock' has set it, or unset it"
            )
        }
        var terms: WriteTerms = WriteTerms(isFinal: isFinal)
        for fence in inherited + Fence.held
        where fence.room == driver.engine.fenceRoom && !terms.fences.contains(fence) {
            terms.fences.append(fence)
        }
        guard terms.fences.count <= Fence.limit else {
            throw HuddleError(.tooLarge, "a write can be under at most \(Fence.limit) locks")
        }
        return terms
    }
}
