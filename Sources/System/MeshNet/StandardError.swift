/// The process's standard error, for warnings that a library has no other way to give.
package enum StandardError {
    /// Writes a short line, and ignores a failure.
    package static func write(line: String) { writeToStandardError(Array((line + "\n").utf8)) }
}
