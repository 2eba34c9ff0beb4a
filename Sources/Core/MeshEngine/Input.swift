package import MeshWire

/// What can happen to an engine.
package enum Input: ~Copyable, ~Escapable {
    /// A datagram came; its bytes are borrowed from the receive batch, never copied.
    case datagram(RawSpan, from: SocketAddress, to: SocketAddress? = nil)
    /// The deadline that `poll` gave has come.
    case timer
    /// The application wants something.
    case command(Command)
}
