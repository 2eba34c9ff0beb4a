import MeshWire

/// A file that only its owner may read.
package enum PrivateFile {
    /// Replaces a file, so that a crash or a full disk leaves either the old contents or the new.
    package static func replace(
        _ name: String,
        in folder: String,
        with bytes: [UInt8]
    ) throws(FileError) {
        try Directory(folder).write(bytes.raw, to: name, replace: true)
    }
}
