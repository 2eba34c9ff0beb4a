import HuddleConsole
import MeshNet

/// A child that shares this process's terminal, and whose orphans this process adopts.
enum AttachedChild {
    /// Starts it with this process's environment and `variables`; returns its ID, or a negated `errno`.
    static func start(
        _ arguments: [[UInt8]],
        variables: [String: String] = [:],
        witness: Int32? = nil
    ) -> Int32 {
        ProcessTree.adoptOrphans()
        var environment: [[UInt8]] = rawEnvironment()
        for (name, value) in variables {
            environment.removeAll { $0.starts(with: "\(name)=".utf8) }
            environment.append(Array("\(name)=\(value)".utf8))
        }
        return ProcessTree.spawn(arguments, environment: environment, witness: witness)
    }
}
