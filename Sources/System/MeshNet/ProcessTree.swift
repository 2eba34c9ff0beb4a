import CLinux

/// All children of this process, including the orphans that it has adopted.
package enum ProcessTree {
    /// Makes this process the parent of every descendant whose own parent ends.
    package static func adoptOrphans() { _ = linux_adopt_orphans() }

    /// Whether any child runs, or has not been reaped.
    package static var hasChildren: Bool { linux_wait_child(-1, false, false).id >= 0 }

    /// Reaps any child that has ended, whose ``ChildProcess`` then does not learn its status.
    package static func reapChild() -> ChildExit? {
        let child: linux_child = linux_wait_child(-1, false, true)
        return child.id > 0 ? ChildExit(child) : nil
    }
}
