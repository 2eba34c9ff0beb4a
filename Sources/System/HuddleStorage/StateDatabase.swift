package import MeshConsensus

/// Stores the replicated state of one room at a time; its calls block until the disk has answered.
package protocol StateDatabase: Sendable {
    /// Returns the state, which is empty if there never was a file, and why it may be outdated.
    func load(
        from path: String
    ) throws(DatabaseError) -> (state: StoredState, doubt: DatabaseDoubt?)
    func write(_ write: StorageWrite, to path: String) throws(DatabaseError)
    /// Writes the open database anew if one of its files was deleted or replaced, and returns whether it did.
    func restoreIfDeleted() throws(DatabaseError) -> Bool
    /// Confirms that the open database is not a copy, in case a backup has changed its files' attributes.
    func refreshMark()
    /// Renames a database, so that the next write makes a new one, and returns its new path.
    @discardableResult
    func setAside(_ path: String) -> String
    func close()
}

extension StateDatabase {
    /// A database without files has no mark.
    package func refreshMark() {}
}

/// Why an intact database may lack writes that its node has acknowledged.
package enum DatabaseDoubt: String, Sendable {
    case lostWrites = "has lost its latest writes, through damage or a restored backup"
    case copied = "was moved, copied or restored from a backup"
    case unmarked = "may be outdated, because its '.mark' file is missing or damaged"
}

package enum DatabaseError: Error, CustomStringConvertible {
    case missing(path: String)
    case damaged(path: String)
    case unreadable(path: String, message: String)
    case newerFormat(path: String, version: Int)
    /// The disk has no space, and the database is as it was.
    case full(path: String, message: String)
    case system(path: String, message: String)

    package var description: String {
        switch self {
        case .missing(let path): "'\(path)' is missing"
        case .damaged(let path): "'\(path)' is damaged"
        case .newerFormat(let path, let version):
            "'\(path)' has format \(version), which only a newer version of Huddle can open"
        case .unreadable(let path, let message), .system(let path, let message),
            .full(let path, let message):
            "cannot use '\(path)': \(message)"
        }
    }
}
