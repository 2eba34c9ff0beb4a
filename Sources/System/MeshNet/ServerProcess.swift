import CLinux

/// Settings of the whole process that a long-running server needs, and a library must not make.
package enum ServerProcess {
    /// Makes a crash of any thread leave a line on standard error; call it once.
    package static func reportCrashes(on loop: EventLoop) {
        loop.execute { linux_report_crashes() }
    }
}
