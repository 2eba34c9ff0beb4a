import CLinux
import Synchronization

/// Tells with one system call whether a file in a folder may have been added, deleted or replaced.
package final class FolderWatch: Sendable {
    private struct Sighting {
        let inode: UInt64
        let changed: Int64
        let since: ContinuousClock.Instant
        /// Whether any later change would get another change time.
        var isSettled: Bool = false

        /// A bound on the time within which two changes can get the same change time.
        var resolution: Duration { changed % 1_000_000_000 == 0 ? .seconds(3) : .milliseconds(50) }
    }

    private let path: String
    private let last: Mutex<Sighting?> = Mutex(nil)

    // The dot follows a symbolic link.
    package init(_ folder: String) { path = folder + "/." }

    /// Returns `false` only if nothing has changed since the last call that returned `true`.
    package func mayHaveChanged() -> Bool {
        let before: ContinuousClock.Instant = .now
        let status: linux_status? = fileStatus(at: path)
        return last.withLock { last in
            guard let seen = last, seen.inode == status?.inode,
                seen.changed == status?.changed_nanoseconds
            else {
                last = status.map {
                    Sighting(inode: $0.inode, changed: $0.changed_nanoseconds, since: .now)
                }
                return true
            }
            if seen.isSettled { return false }
            last?.isSettled = before - seen.since > seen.resolution
            return true
        }
    }
}
