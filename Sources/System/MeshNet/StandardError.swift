import CLinux

/// The process's standard error, for warnings that a library has no other way to give.
package enum StandardError {
    /// Writes a short line in one call, and ignores a failure.
    package static func write(line: String) {
        let bytes: [UInt8] = Array((line + "\n").utf8)
        _ = unsafe linux_file_write(2, bytes, Int64(bytes.count))
    }
}
