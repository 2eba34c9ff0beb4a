import CLinux
package import MeshWire

/// A UDP socket that receives a group's datagrams wherever a ``MulticastSender`` has joined it.
///
/// Several sockets of one machine share the port (`SO_REUSEADDR`) and each gets every multicast
/// and broadcast datagram.
package final class MulticastReceiver {
    /// The address family.
    package let family: AddressFamily
    private let socket: Descriptor

    /// Opens a socket on the group's port.
    package init(group: SocketAddress) throws(SystemError) {
        family = group.family
        let isIPv6 = family.isIPv6
        socket = try Descriptor("socket", linux_udp_socket(isIPv6))
        try checked("setsockopt", linux_reuse_address(socket.number))
        try checked("setsockopt", linux_enable_packet_info(socket.number, isIPv6))
        let any = SocketAddress.any(family, port: group.port)
        try checked("bind", linux_bind(socket.number, any.raw, isIPv6))
    }

    /// The descriptor, for ``EventLoop/register(_:readable:writable:handler:)``.
    package var descriptor: Int32 { socket.number }

    /// Receives what waits, at most one batch; empty if nothing does.
    package func receive(into batch: inout ReceiveBatch) {
        // An error of this socket is one datagram less; the next call tells if there are others.
        _ = batch.receive(from: socket.number)
    }

    /// Sends one datagram from the group's port.
    func send(_ bytes: [UInt8], to address: SocketAddress) {
        _ = sendDatagram(bytes, to: address, on: socket.number)
    }
}

/// A UDP socket that sends to a group by one interface, with hop limit 1 and loop on.
///
/// It also holds the membership on that interface, because Linux allows one socket only 20.
package final class MulticastSender {
    /// The interface as it was when the socket was opened.
    package let interface: Interface
    /// The address family.
    package let family: AddressFamily
    private let socket: Descriptor
    private let group: SocketAddress
    private let broadcast: SocketAddress?

    /// Opens a sender of the group's family; the interface has an address of it.
    package init(interface: Interface, group: SocketAddress) throws(SystemError) {
        self.interface = interface
        family = group.family
        let isIPv6 = family.isIPv6
        self.group = SocketAddress(
            high: group.high,
            low: group.low,
            scope: isIPv6 ? interface.index : 0,
            port: group.port
        )
        broadcast = isIPv6 ? nil : interface.ipv4?.broadcast?.with(port: group.port)
        socket = try Descriptor("socket", linux_udp_socket(isIPv6))
        try checked("setsockopt", linux_multicast_prepare(socket.number, isIPv6))
        try checked("setsockopt", linux_allow_broadcast(socket.number))
        let local = family.address(of: interface) ?? .any(family)
        try checked(
            "setsockopt",
            linux_multicast_interface(socket.number, interface.index, local.raw, isIPv6)
        )
        try checked(
            "setsockopt",
            linux_multicast_join(socket.number, group.raw, interface.index, local.raw, isIPv6)
        )
    }

    /// Sends one datagram to the group, and to the directed broadcast address if `alsoBroadcast`.
    ///
    /// Answers whether at least one left; a refusal is loss.
    package func send(_ bytes: [UInt8], alsoBroadcast: Bool) -> Bool {
        var targets = [group]
        if alsoBroadcast, let broadcast { targets.append(broadcast) }
        return targets.count { sendDatagram(bytes, to: $0, on: socket.number) } > 0
    }
}

private func sendDatagram(_ bytes: [UInt8], to address: SocketAddress, on socket: Int32) -> Bool {
    var message: linux_message = linux_message()
    (message.to, message.byte_count) = (address.raw, Int32(clamping: bytes.count))
    return sendMessages(socket, isIPv6: !address.isIPv4, storage: bytes, messages: [message]) > 0
}

extension AddressFamily {
    /// The address by which an interface takes part in this family's multicast.
    func address(of interface: Interface) -> SocketAddress? {
        switch self {
        case .ipv4: interface.ipv4?.address
        case .ipv6: interface.ipv6?.address
        }
    }
}
