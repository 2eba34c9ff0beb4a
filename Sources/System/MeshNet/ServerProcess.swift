import CLinux

/// Settings of the whole process that a long-running server needs, and a library must not make.
package enum ServerProcess {
    /// Raises the limit of open files towards `wanted`, and returns how many of those it allows.
    package static func raiseFileLimit(to wanted: Int) -> Int {
        Int(linux_raise_file_limit(Int32(clamping: wanted)))
    }

    /// Makes a crash of any thread leave a line on standard error; call it once.
    package static func reportCrashes(on loop: EventLoop) {
        loop.execute { linux_report_crashes() }
    }
}
