import CLinux

/// A group of this machine's accounts, with which a node can share its control socket.
package struct LocalGroup: Sendable {
    package let name: String
    let id: UInt32

    /// Returns `nil` if there is no such group.
    package init?(named name: String) {
        guard let id = groupID(named: name) else { return nil }
        self.name = name
        self.id = id
    }

    /// Whether this process is in the group.
    package var hasCurrentProcess: Bool { currentGroups().contains(id) }

    /// Returns whether root has set up a folder in which `user` serves one of this process's groups.
    ///
    /// Only root can have put the folder there, because nobody else may change its parent.
    package static func isServed(by user: UInt32, in folder: String) -> Bool {
        guard let own = try? status(folder), let parent = try? status(folder + "/..") else {
            return false
        }
        return own.directory && own.owner == user && own.mode & 0o027 == 0
            && currentGroups().contains(own.group)
            && parent.owner == 0 && parent.mode & 0o022 == 0
    }
}
