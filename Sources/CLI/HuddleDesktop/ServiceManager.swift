import CSystemd

/// Reports a node's state to systemd; outside a unit of `Type=notify`, that has no effect.
package enum ServiceManager {
    package static func notifyReady(status: String) { notify("READY=1\n" + line(status)) }

    package static func notify(status: String) { notify(line(status)) }

    package static func notifyStopping() { notify("STOPPING=1") }

    /// A line break would let the text set other variables.
    private static func line(_ status: String) -> String {
        "STATUS=" + status.filter { !$0.isNewline }
    }

    private static func notify(_ message: String) { _ = unsafe sd_notify(0, message) }
}
