package import MeshConsensus

/// Stores the replicated state of one room at a time; its calls block until the disk has answered.
package protocol StateDatabase: Sendable {
    /// Returns an empty state if there is no file.
    func load(from path: String) throws(DatabaseError) -> StoredState
    func write(_ write: StorageWrite, to path: String) throws(DatabaseError)
    /// Renames a damaged file, so that the next write makes a new one.
    func setAside(_ path: String)
    func close()
}

package enum DatabaseError: Error, CustomStringConvertible {
    case damaged(path: String)
    case newerFormat(path: String, version: Int)
    case system(path: String, message: String)

    package var description: String {
        switch self {
        case .damaged(let path): "'\(path)' is damaged"
        case .newerFormat(let path, let version):
            "'\(path)' has format \(version), which only a newer version of Huddle can open"
        case .system(let path, let message): "cannot use '\(path)': \(message)"
        }
    }
}
