import CLinux
import Glibc

/// A path as the kernel sees it: any bytes but zero, not necessarily UTF-8.
///
/// The pointers that it hands to C are those of arrays that outlive each call.
package struct FilePath: Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Sendable {
        case file(size: UInt64, modifiedSeconds: Int64)
        case directory
        /// A link, a device, a pipe or a socket.
        case other
    }

    /// What a name in a directory refers to.
    package struct Inode: Codable, Equatable, Sendable {
        package let number: UInt64
        package let isDirectory: Bool
    }

    package let bytes: [UInt8]

    package init(_ bytes: some Sequence<UInt8>) { self.bytes = Array(bytes.prefix { $0 != 0 }) }
    package init(_ text: String) { self.init(text.utf8) }

    /// The path as text, with invalid bytes replaced.
    package var description: String { String(decoding: bytes, as: UTF8.self) }

    /// The last component.
    package var name: FilePath { FilePath(bytes.split(separator: 0x2f).last ?? []) }

    /// The name without its extension, and the extension with its dot.
    package var nameParts: (stem: [UInt8], suffix: [UInt8]) {
        let name: [UInt8] = name.bytes
        let dot: Int = name.dropFirst().lastIndex(of: 0x2e) ?? name.count
        return (Array(name[..<dot]), Array(name[dot...]))
    }

    package var parent: FilePath {
        bytes.lastIndex(of: 0x2f).map { FilePath(bytes[..<max($0, 1)]) } ?? FilePath(".")
    }

    /// Appends a relative path; an absolute one replaces this one.
    package static func / (left: FilePath, right: FilePath) -> FilePath {
        right.bytes.first == 0x2f ? right : FilePath(left.bytes + [0x2f] + right.bytes)
    }

    // MARK: Text

    /// The path in ASCII, with other bytes escaped as in a URL.
    package var percentEncoded: String { Self.percentEncode(bytes, keeping: "/-._~") }

    /// Escapes all bytes but letters, digits and the given marks.
    package static func percentEncode(_ bytes: [UInt8], keeping marks: String) -> String {
        bytes.map { byte in
            byte < 0x80 && isalnum(Int32(byte)) != 0 || marks.utf8.contains(byte)
                ? String(Unicode.Scalar(byte))
                : (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }.joined()
    }

    package init(percentEncoded text: String) {
        var bytes: [UInt8] = []
        var rest: ArraySlice<UInt8> = ArraySlice(text.utf8)
        while let byte = rest.popFirst() {
            let digits: String = String(decoding: rest.prefix(2), as: UTF8.self)
            let escaped: UInt8? = byte == 0x25 && rest.count >= 2 ? UInt8(digits, radix: 16) : nil
            bytes.append(escaped ?? byte)
            if escaped != nil { rest.removeFirst(2) }
        }
        self.init(bytes)
    }

    // MARK: System calls

    var cString: [CChar] { bytes.map(CChar.init(truncatingIfNeeded:)) + [0] }

    func check(_ call: String, _ result: Int32) throws(FileError) {
        if result < 0 { throw FileError(call: call, code: errno, path: description) }
    }

    /// The absolute path of the same file, without links.
    package func resolved() throws(FileError) -> FilePath {
        var buffer: [CChar] = Array(repeating: 0, count: Int(PATH_MAX))
        try check("open", unsafe realpath(cString, &buffer) == nil ? -1 : 0)
        return FilePath(buffer.map(UInt8.init(truncatingIfNeeded:)))
    }

    /// What is at this path, without following a link.
    package func kind() throws(FileError) -> Kind {
        var status: stat = stat()
        try check("stat", unsafe lstat(cString, &status))
        return switch status.st_mode & S_IFMT {
        case S_IFREG:
            .file(size: UInt64(status.st_size), modifiedSeconds: Int64(status.st_mtim.tv_sec))
        case S_IFDIR: .directory
        default: .other
        }
    }

    /// Does not follow a link.
    package func inode() throws(FileError) -> Inode {
        var status: stat = stat()
        try check("stat", unsafe lstat(cString, &status))
        return Inode(number: UInt64(status.st_ino), isDirectory: status.st_mode & S_IFMT == S_IFDIR)
    }

    /// When the file was created, in Unix milliseconds; `nil` if the file system does not record that.
    package var createdMilliseconds: Int64? {
        let nanoseconds: Int64 = unsafe linux_created_nanoseconds(cString)
        return nanoseconds < 0 ? nil : nanoseconds / 1_000_000
    }

    /// The names in this directory, sorted as `ls -v` does.
    package func names() throws(FileError) -> [FilePath] {
        guard let directory = unsafe opendir(cString) else {
            throw FileError(call: "open", code: errno, path: description)
        }
        defer { unsafe closedir(directory) }
        var names: [FilePath] = []
        while let entry = unsafe readdir(directory) {
            let start: UnsafeRawPointer =
                unsafe UnsafeRawPointer(entry)
                + (MemoryLayout<dirent>.offset(of: \.d_name) ?? 0)
            let count: Int = unsafe strlen(start.assumingMemoryBound(to: CChar.self))
            names.append(unsafe FilePath(UnsafeRawBufferPointer(start: start, count: count)))
        }
        return names.filter { $0.bytes != [0x2e] && $0.bytes != [0x2e, 0x2e] }
            .sorted { unsafe linux_compare_versions($0.cString, $1.cString) < 0 }
    }

    /// Never follows a link in the last component, and never waits for a pipe.
    private func open(_ flags: Int32) throws(FileError) -> FileDescriptor {
        let all: Int32 = flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK
        let number: Int32 = unsafe Glibc.open(cString, all, 0o600)
        return try FileDescriptor("open", description, number < 0 ? -errno : number)
    }

    /// A file that this creates is private.
    func openForWriting(isNew: Bool) throws(FileError) -> FileDescriptor {
        try open(O_RDWR | O_CREAT | (isNew ? O_EXCL : 0))
    }

    /// Reads `count` bytes at `offset`; fewer only at the end of the file.
    package func read(_ count: Int, at offset: UInt64 = 0) throws(FileError) -> [UInt8] {
        try open(O_RDONLY).read(count, at: Int64(offset))
    }

    /// Creates this directory and any missing parents.
    package func createDirectories() throws(FileError) {
        guard unsafe mkdir(cString, 0o777) < 0, errno != EEXIST else { return }
        guard errno == ENOENT, parent != self else { return try check("mkdir", -1) }
        try parent.createDirectories()
        if unsafe mkdir(cString, 0o777) < 0, errno != EEXIST { try check("mkdir", -1) }
    }

    /// Creates a private directory, which must not exist.
    package func createDirectory() throws(FileError) {
        try check("mkdir", unsafe mkdir(cString, 0o700))
    }

    func createLink(to target: FilePath) throws(FileError) {
        try check("symlink", unsafe symlink(target.cString, cString))
    }

    package func createHardLink(to target: FilePath) throws(FileError) {
        try check("link", unsafe link(target.cString, cString))
    }

    /// What this symbolic link points to, or `nil` if it is none.
    func linkTarget() -> FilePath? {
        var buffer: [CChar] = Array(repeating: 0, count: Int(PATH_MAX))
        guard unsafe readlink(cString, &buffer, buffer.count - 1) > 0 else { return nil }
        return FilePath(buffer.map(UInt8.init(truncatingIfNeeded:)))
    }

    /// Renames this file or directory within its folder to a free variant of `name`, durably.
    package func rename(toUnused name: FileName, limit: Int = 255) throws(FileError) -> FilePath {
        let placed: FilePath = try name.place(limit: limit) { name throws(FileError) in
            let (here, new): (Int32, FilePath) = (FileCalls.workingDirectory, parent / name)
            try checked("rename", "\(new)", unsafe linux_rename(here, cString, new.cString, false))
        }
        // Some file systems cannot sync a folder, and the file has its name either way.
        if let folder = try? (parent / FilePath(".")).open(O_RDONLY) {
            _ = linux_sync(folder.number)
        }
        return parent / placed
    }

    /// Deletes what it can of this file or tree.
    package func remove() {
        if case .directory? = try? kind() {
            for name in (try? names()) ?? [] { (self / name).remove() }
        }
        unsafe Glibc.remove(cString)
    }
}
