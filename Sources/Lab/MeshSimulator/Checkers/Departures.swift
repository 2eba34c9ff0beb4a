import MeshEngine
import MeshWire

/// Checks that a node whose roster holds its own departure no longer acts as a member.
enum Departures {
    static let invariant: String = "a member that has left for good stays out"

    /// For a process that was not told to leave, so that the departure is from before its start.
    static func check(staying process: EngineProcess?, _ life: Life) throws(Violation) {
        guard hasDeparted(process) else { return }
        throw Violation(invariant, "\(life) knows of its departure, and is still in the room")
    }

    /// For a process whose invitation a guest has just used.
    static func check(inviter process: EngineProcess?, _ life: Life) throws(Violation) {
        guard hasDeparted(process) else { return }
        throw Violation(invariant, "\(life) has admitted a guest after its departure")
    }

    private static func hasDeparted(_ process: EngineProcess?) -> Bool {
        guard let process else { return false }
        return process.roster?.departed.contains(process.process.nodeID) == true
    }
}
