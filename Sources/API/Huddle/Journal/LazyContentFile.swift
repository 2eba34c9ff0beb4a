import MeshContent
import MeshStore
import MeshWire
import Synchronization

/// A content file that is created by the first thread that needs it.
final class LazyContentFile: ChunkStorage {
    let shape: ContentShape
    var isMutable: Bool { false }
    private let directory: String
    private let created: Mutex<ContentFile?>

    init(in directory: String, shape: ContentShape, file: ContentFile? = nil) {
        self.directory = directory
        self.shape = shape
        created = Mutex(file)
    }

    convenience init(_ file: ContentFile, in directory: String) {
        self.init(in: directory, shape: file.shape, file: file)
    }

    func file() throws(FileError) -> ContentFile {
        try created.withLock { created throws(FileError) in
            if let created { return created }
            let file = try ContentFile(in: directory, shape: shape)
            created = file
            return file
        }
    }

    func read(chunk: Int) throws(FileError) -> [UInt8]? { try file().read(chunk: chunk) }

    func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int? {
        try file().write(bytes, chunk: chunk)
        return nil
    }

    @concurrent
    func open(as content: ContentID) async throws(JournalError) -> Content {
        do { return Content(content, try file()) } catch { throw JournalError(error, needed: 0) }
    }
}
