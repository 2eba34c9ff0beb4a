import Huddle
import HuddleClient
package import MeshNet

extension ProcessLaunch {
    /// Starts the program, or fails the command with the system's reason.
    package func start() throws(Failure) -> ChildProcess {
        do {
            return try ChildProcess(self)
        } catch {
            throw Failure("system", "cannot start \(program): \(systemMessage(error.code))")
        }
    }
}
