import FoundationEssentials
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
