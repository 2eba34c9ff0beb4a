import Glibc
import Huddle
import HuddleConsole
import MeshStore
import Synchronization

/// The site's temporary folder, and the quota for what browsers store in it.
final class FileSpool: Sendable {
    /// A file that a browser is sending.
    ///
    /// It is deleted unless ``finish(_:)`` succeeds.
    final class Upload {
        private let spool: FileSpool
        private let path: FilePath

        private var file: Result<OpenFile, Failure>
        private var isKept: Bool = false

        fileprivate init(_ spool: FileSpool, path: FilePath) {
            (self.spool, self.path) = (spool, path)
            makeDirectories("\(path.parent)")
            file = Result { () throws(Failure) in try OpenFile(creating: path) }
        }

        deinit {
            guard !isKept else { return }
            path.parent.remove()
            spool.reserved.withLock { $0["\(path.parent.name)"] = nil }
        }

        func write(_ bytes: [UInt8]) {
            do { try file.get().write(bytes) } catch { file = .failure(error) }
        }

        func finish<Value>(_ offer: (FilePath) throws -> Value) throws -> Value {
            _ = try file.get()
            let value: Value = try offer(path)
            isKept = true
            return value
        }
    }

    private static let uploadBytes: UInt64 = 2 << 30
    private static let quotaBytes: UInt64 = 8 << 30
    private static let fileLimit: Int = 1000

    let folder: FilePath
    private let reserved: Mutex<[String: UInt64]> = Mutex([:])

    /// Also deletes the folders of processes that have crashed.
    init(in places: Places) {
        let parent: FilePath = FilePath(places.cache + "/web")
        for name in (try? parent.names()) ?? [] {
            guard let process = Int32("\(name)"), process == getpid() || kill(process, 0) != 0
            else { continue }
            (parent / name).remove()
        }
        folder = parent / FilePath("\(getpid())")
    }

    /// Counts a file against the quota, once per key.
    func reserve(_ size: UInt64, for key: String) throws(HTTPError) {
        try reserved.withLock { sizes throws(HTTPError) in
            guard sizes[key] == nil else { return }
            guard sizes.count < Self.fileLimit, size <= Self.quotaBytes - sizes.values.reduce(0, +)
            else {
                throw HTTPError(
                    507,
                    "the storage for browsers is full: the limit is 8 GiB and 1,000 files"
                )
            }
            sizes[key] = size
        }
    }

    func beginUpload(name: String, size: UInt64) throws(HTTPError) -> Upload {
        guard (1...255).contains(name.utf8.count), name == name.printable,
            !name.utf8.contains(0x2f),
            name != ".", name != ".."
        else { throw HTTPError(400, "that is not a valid file name") }
        guard size <= Self.uploadBytes else {
            throw HTTPError(413, "an upload must be at most 2 GiB")
        }
        let key: String = randomToken()
        try reserve(size, for: key)
        return Upload(self, path: folder / FilePath(key) / FilePath(name))
    }

    /// A file without a name, which disappears when it is closed.
    func scratchFile() throws(Failure) -> OpenFile {
        let path: FilePath = folder / FilePath(randomToken())
        makeDirectories("\(folder)")
        defer { path.remove() }
        return try OpenFile(creating: path)
    }
}
