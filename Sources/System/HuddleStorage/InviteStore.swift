package import MeshCrypto
package import MeshEngine
import MeshStore
import Synchronization

/// Keeps a node's lasting invitations in a private file beside its rooms.
///
/// Whenever their state is in doubt, they end: a link that is lost can be replaced, but one that
/// returns lets somebody in.
package final class InviteStore: Sendable {
    private static let name: String = "invites"
    private static let byteLimit: Int = 1 << 18

    private let folder: String
    private let lastFailure: Mutex<String?> = Mutex(nil)

    init(folder: String) { self.folder = folder }

    /// Why the file differs from what was last saved.
    package var failure: String? { lastFailure.withLock { $0 } }

    /// Returns the invitations of the room with this secret; `warn` hears why they were dropped.
    package func load(for secret: RoomSecret, warn: (String) -> Void) -> [LastingInvites.Entry] {
        let path: FilePath = FilePath("\(folder)/\(Self.name)")
        let reason: String
        do {
            return try InviteFile.decode(path.read(Self.byteLimit), secret: secret, at: .now)
        } catch let error as FileError where error.isMissingFile {
            return []
        } catch InviteFile.Failure.clockSetBack {
            reason = "the clock was set back"
        } catch {
            reason = "'\(path)' was damaged or unreadable"
        }
        warn("this node's stored links have ended, because \(reason); run 'huddle invite' again")
        return []
    }

    /// Replaces the file, and returns whether that is durable; it waits for the disk.
    package func save(_ invites: LastingInvites?) -> Bool {
        var failure: String?
        do throws(FileError) {
            if let invites, !invites.entries.isEmpty {
                let bytes: [UInt8] = InviteFile.encode(
                    invites.entries,
                    secret: invites.secret,
                    at: .now
                )
                try PrivateFile.replace(Self.name, in: folder, with: bytes)
            } else {
                try PrivateFile.remove(Self.name, in: folder)
            }
        } catch {
            // The former file may hold a link that has ended, and a full disk still lets it be deleted.
            try? PrivateFile.remove(Self.name, in: folder)
            // The error's own text names a temporary file, which differs each time.
            failure = "'\(folder)' cannot be written: \(error.reason)"
        }
        lastFailure.withLock { $0 = failure }
        return failure == nil
    }
}
