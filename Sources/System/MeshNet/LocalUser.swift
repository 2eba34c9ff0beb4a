import CLinux
package import MeshWire

/// Finds out which user of this machine owns a file or a connection.
package enum LocalUser {
    /// The effective user ID of this process.
    package static var current: UInt32 { linux_effective_user() }

    /// The owner of a file, or `nil` if there is no such file; a symbolic link is not followed.
    package static func owner(ofFile path: String) -> UInt32? { try? status(path).owner }

    /// The owner of the client's socket of a TCP connection.
    ///
    /// Returns `nil` if that socket is on another machine or closed, or if the kernel does not say.
    package static func owner(ofClient client: SocketAddress, server: SocketAddress) -> UInt32? {
        UInt32(exactly: linux_tcp_user(client.raw, server.raw))
    }
}
