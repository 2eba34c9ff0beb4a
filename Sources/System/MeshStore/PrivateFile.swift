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

    /// Deletes a file durably, if it exists.
    package static func remove(_ name: String, in folder: String) throws(FileError) {
        guard fileStatus(at: "\(folder)/\(name)") != nil else { return }
        let directory: Directory = try Directory(folder)
        try directory.remove(name)
        try directory.sync()
    }
}
