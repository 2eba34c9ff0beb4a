import CLinux

/// A netlink socket that becomes readable when a link or an address changes.
package final class InterfaceMonitor {
    private let socket: Descriptor

    package init() throws(SystemError) {
        socket = try Descriptor("netlink", linux_interface_monitor())
    }

    package var descriptor: Int32 { socket.number }

    /// Discards the pending notifications; the caller lists the interfaces again.
    package func drain() {
        var bytes: [UInt8] = []
        while readBytes(socket.number, limit: 16, appendingTo: &bytes) > 0 {}
    }
}
