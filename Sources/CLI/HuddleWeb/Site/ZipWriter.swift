import CArchive
import Glibc
import HuddleText
import MeshStore

/// Writes a folder as an uncompressed ZIP archive, only as fast as the archive is read.
@safe
final class ZipWriter {
    /// What libarchive has written since the last read; its callback appends to this.
    private final class Output {
        var bytes: [UInt8] = []
    }

    private let archive: OpaquePointer? = unsafe archive_write_new()
    private let output: Output = Output()
    private var folder: FolderReader
    private var isClosed: Bool = false

    init(_ folder: FolderReader) throws(HTTPError) {
        self.folder = folder
        try check(unsafe archive_write_set_format_zip(archive))
        try check(unsafe archive_write_zip_set_compression_store(archive))
        // With blocks, libarchive would hold bytes back and pad the end.
        try check(unsafe archive_write_set_bytes_per_block(archive, 0))
        // `output` outlives the archive, which `deinit` frees.
        let status: Int32 = unsafe archive_write_open(
            archive,
            Unmanaged.passUnretained(output).toOpaque(),
            nil,
            { _, context, start, count in
                guard let context = unsafe context else { return -1 }
                unsafe Unmanaged<Output>.fromOpaque(context).takeUnretainedValue().bytes
                    .append(contentsOf: UnsafeRawBufferPointer(start: start, count: count))
                return count
            },
            nil
        )
        try check(status)
    }

    deinit { unsafe archive_write_free(archive) }

    /// Returns the next bytes of the archive, or none at its end.
    func read() throws -> [UInt8] {
        while output.bytes.isEmpty, !isClosed {
            switch try folder.next() {
            case .entry(let path, let kind, let attributes):
                try writeHeader(path, kind, attributes)
            case .contents(let bytes):
                let count: Int = unsafe bytes.withUnsafeBytes {
                    unsafe archive_write_data(archive, $0.baseAddress, $0.count)
                }
                try check(count == bytes.count ? ARCHIVE_OK : ARCHIVE_FATAL)
            case nil:
                try check(unsafe archive_write_close(archive))
                isClosed = true
            }
        }
        defer { output.bytes = [] }
        return output.bytes
    }

    private func writeHeader(
        _ path: FilePath,
        _ kind: FolderReader.Kind,
        _ attributes: FileAttributes
    ) throws(HTTPError) {
        let entry: OpaquePointer? = unsafe archive_entry_new()
        defer { unsafe archive_entry_free(entry) }
        unsafe archive_entry_copy_pathname(entry, path.description)
        unsafe archive_entry_set_perm(entry, mode_t(attributes.mode))
        // ZIP has 32 bits for a time.
        unsafe archive_entry_set_mtime(entry, Int(UInt32(clamping: attributes.seconds)), 0)
        switch kind {
        case .folder:
            unsafe archive_entry_set_filetype(entry, S_IFDIR)
        case .file(let size):
            unsafe archive_entry_set_filetype(entry, S_IFREG)
            unsafe archive_entry_set_size(entry, Int64(size))
        case .link(let target):
            unsafe archive_entry_set_filetype(entry, S_IFLNK)
            unsafe archive_entry_copy_symlink(entry, target.description)
        }
        // libarchive marks a name as UTF-8 only in such a locale.
        try check(UTF8Locale.run { unsafe archive_write_header(archive, entry) })
    }

    private func check(_ status: Int32) throws(HTTPError) {
        guard status >= ARCHIVE_WARN else {
            throw HTTPError(500, "the host cannot write a ZIP archive of that folder")
        }
    }
}
