import Glibc
import MeshWire

/// A file that only its owner may read.
package enum PrivateFile {
    /// Replaces a file, so that a crash or a full disk leaves either the old contents or the new.
    ///
    /// A link is followed. Anything but a regular file, such as a device, is refused.
    package static func replace(_ path: String, with bytes: [UInt8]) throws(FileError) {
        var (target, status): (String, stat) = (path, stat())
        if unsafe stat(path, &status) == 0 {
            let kind: mode_t = status.st_mode & S_IFMT
            guard kind == S_IFREG, let resolved = unsafe realpath(path, nil) else {
                try checked("replace", path, kind == S_IFDIR ? -EISDIR : -EINVAL)
                return
            }
            target = unsafe String(cString: resolved)
            unsafe free(resolved)
        }
        let start: String.Index =
            target.lastIndex(of: "/").map(target.index(after:)) ?? target.startIndex
        let directory: Directory = try Directory(String(target[..<start]) + ".")
        try directory.write(bytes.raw, to: String(target[start...]), replace: true)
    }
}
