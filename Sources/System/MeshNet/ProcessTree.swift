import CLinux

/// Starts children that share this process's terminal, and keeps their descendants below it.
package enum ProcessTree {
    /// Starts a program from `PATH` with this process's group and descriptors.
    ///
    /// With `witness`, this process leaves its session to supervise the program; `linux_spawn_attached` has the details.
    /// Returns the program's process ID, or a negated `errno`.
    package static func spawn(
        _ arguments: [[UInt8]],
        environment: [[UInt8]],
        witness: Int32?
    ) -> Int32 {
        spawnAttached(
            arguments: arguments.flatMap { $0 + [0] },
            environment: environment.flatMap { $0 + [0] },
            witness: witness ?? -1
        )
    }

    /// Makes this process the parent of every descendant whose own parent ends.
    package static func adoptOrphans() { _ = linux_adopt_orphans() }
}
