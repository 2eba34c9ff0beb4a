import CLinux
package import MeshWire

/// A blocking TCP or UDP socket of a proxy, in the network of the thread that makes it.
package final class FlowSocket: Sendable {
    private let socket: Descriptor

    private init(_ call: String, _ number: Int32) throws(SystemError) {
        socket = try Descriptor(call, number)
    }

    package static func stream(to peer: SocketAddress) throws(SystemError) -> FlowSocket {
        try FlowSocket("connect", linux_flow_open(false, linux_address(), peer.raw))
    }

    /// `local` need not be an address of any interface.
    package static func listener(at local: SocketAddress) throws(SystemError) -> FlowSocket {
        try FlowSocket("listen", linux_flow_open(false, local.raw, linux_address()))
    }

    /// Several such sockets can share `local`, which need not be an address of any interface.
    package static func datagrams(
        from local: SocketAddress? = nil,
        to peer: SocketAddress
    ) throws(SystemError) -> FlowSocket {
        try FlowSocket("connect", linux_flow_open(true, local?.raw ?? linux_address(), peer.raw))
    }

    package var descriptor: Int32 { socket.number }

    /// Returns a listener's next connection, or `nil` if none waits.
    package func accept() -> (socket: FlowSocket, peer: SocketAddress)? {
        let accepted: linux_accepted = linux_flow_accept(socket.number)
        return (try? FlowSocket("accept", accepted.fd)).map { ($0, SocketAddress(accepted.peer)) }
    }

    /// Waits for some bytes or one datagram; returns `nil` after an error, and none at the end of a stream.
    package func receive() -> [UInt8]? {
        var bytes: [UInt8] = []
        return readBytes(socket.number, limit: 64 << 10, appendingTo: &bytes) < 0 ? nil : bytes
    }

    /// Sends all bytes, and returns whether that has worked.
    @discardableResult
    package func send(_ bytes: [UInt8]) -> Bool {
        var rest: ArraySlice<UInt8> = bytes[...]
        repeat {
            let count: Int = writeBytes(socket.number, rest)
            guard count >= 0 else { return false }
            rest = rest.dropFirst(count)
        } while !rest.isEmpty
        return true
    }

    /// Ends the direction to the peer, after what has been sent.
    package func finish() { linux_flow_end(socket.number, false) }

    /// Resets the connection, and wakes the threads that wait for it.
    package func reset() { linux_flow_end(socket.number, true) }
}
