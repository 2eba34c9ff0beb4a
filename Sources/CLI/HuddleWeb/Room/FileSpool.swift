import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshStore
import Synchronization

/// Where the site stores files, and the quota for what browsers store there.
///
/// Uploads go to the host's download folder and stay. The guests' node has a temporary folder.
final class FileSpool: Sendable {
    /// A file that a browser is sending; it is deleted unless ``save()`` succeeds.
    final class Upload {
        private let spool: FileSpool
        private let name: FileName
        private let attributes: FileAttributes
        private let path: FilePath
        private var file: Result<OpenFile, Failure>
        private var isSaved: Bool = false

        fileprivate init(_ spool: FileSpool, name: FileName, modified: Int64?, path: FilePath) {
            let new: FileAttributes = .new(isFolder: false)
            (self.spool, self.name, self.path) = (spool, name, path)
            attributes = FileAttributes(mode: new.mode, seconds: modified ?? new.seconds)
            try? path.parent.createDirectories()
            file = Result { () throws(Failure) in try OpenFile(creating: path) }
        }

        deinit {
            guard !isSaved else { return }
            path.remove()
            spool.reserved.withLock { $0["\(path.name)"] = nil }
        }

        func write(_ bytes: [UInt8]) {
            do { try file.get().write(bytes) } catch { file = .failure(error) }
        }

        /// Gives the file its name, or a variant of it that is free, and returns its path.
        func save() throws(HTTPError) -> FilePath {
            do {
                let file: OpenFile = try file.get()
                attributes.apply(to: path, isFolder: false)
                try file.sync()
                let saved: FilePath = try path.rename(toUnused: name, limit: FileSharing.nameBytes)
                isSaved = true
                return saved
            } catch {
                // The host's paths are not for guests.
                let reason: String? = (error as? FileError).map { systemMessage($0.code) }
                throw HTTPError(
                    507,
                    "the host cannot store it (\(reason ?? (error as? Failure)?.message ?? ""))"
                )
            }
        }
    }

    private static let uploadBytes: UInt64 = 2 << 30
    private static let quotaBytes: UInt64 = 8 << 30
    private static let fileLimit: Int = 10_000
    private static let partPrefix: String = ".huddle-upload-"

    let folder: FilePath
    private let downloads: FilePath
    private let reserved: Mutex<[String: UInt64]> = Mutex([:])

    /// Also deletes the folders and partial uploads of processes that have crashed.
    init(in places: Places, downloads: FilePath) {
        let parent: FilePath = FilePath(places.cache + "/web")
        for (place, prefix) in [(parent, ""), (downloads, Self.partPrefix)] {
            for name in (try? place.names()) ?? [] where name.bytes.starts(with: prefix.utf8) {
                guard let process = Int32("\(name)".dropFirst(prefix.count).prefix { $0 != "." }),
                    process == getpid() || kill(process, 0) != 0 && errno == ESRCH
                else { continue }
                (place / name).remove()
            }
        }
        (folder, self.downloads) = (parent / FilePath("\(getpid())"), downloads)
    }

    /// Counts a file against the quota, once per key; without a key, only checks that it fits.
    private func reserve(_ size: UInt64, for key: String?) throws(HTTPError) {
        try reserved.withLock { sizes throws(HTTPError) in
            guard key.flatMap({ sizes[$0] }) == nil else { return }
            guard sizes.count < Self.fileLimit, size <= Self.quotaBytes - sizes.values.reduce(0, +)
            else {
                throw HTTPError(
                    507,
                    "the storage for browsers is full: the limit is 8 GiB and 10,000 files"
                )
            }
            if let key { sizes[key] = size }
        }
    }

    /// Throws what an upload of this file would be refused with.
    func checkUpload(name: String, size: UInt64) throws(HTTPError) {
        // No browser calls a file so.
        guard (1...1024).contains(name.utf8.count), !name.utf8.contains(0x2f), name != ".",
            name != ".."
        else { throw HTTPError(400, "that is not a valid file name") }
        guard size <= Self.uploadBytes else {
            throw HTTPError(413, "an upload must be at most 2 GiB")
        }
        try reserve(size, for: nil)
    }

    /// Drops invisible direction marks, which can disguise an extension, and replaces control characters.
    private static func adapted(_ name: String) -> String {
        name.unicodeScalars.filter { !$0.properties.isBidiControl }.map {
            String($0).printable == String($0) ? String($0) : "_"
        }.joined()
    }

    func beginUpload(name: String, size: UInt64, modified: Int64?) throws(HTTPError) -> Upload {
        try checkUpload(name: name, size: size)
        let part: String = "\(Self.partPrefix)\(getpid()).\(randomToken()).part"
        try reserve(size, for: part)
        return Upload(
            self,
            name: FileName(untrusted: Self.adapted(name), isFolder: false),
            modified: modified,
            path: downloads / FilePath(part)
        )
    }
}
