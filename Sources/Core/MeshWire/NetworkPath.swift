/// The two ends between which datagrams travel.
package struct NetworkPath: Hashable, Sendable {
    package var remote: SocketAddress
    /// The local IP address, with port zero; `nil` lets the system choose one.
    package var local: SocketAddress?

    package init(_ remote: SocketAddress, from local: SocketAddress? = nil) {
        (self.remote, self.local) = (remote, local)
    }
}

extension SocketAddress {
    /// How far an address reaches; a path of an earlier kind is preferred.
    package enum Kind: Comparable, Sendable { case loopback, site, global, relayed }

    /// A placeholder for a peer behind a relay; both are named by the first word of their identity.
    package init(relay: UInt64, peer: UInt64) {
        self.init(high: relay, low: peer, scope: .max, port: 0)
    }

    /// The relay and the peer of a placeholder.
    package var relayed: (relay: UInt64, peer: UInt64)? { scope == .max ? (high, low) : nil }

    package var kind: Kind {
        relayed != nil ? .relayed : isLoopback ? .loopback : isNear ? .site : .global
    }

    /// Whether the address is private (RFC 1918, RFC 4193), link-local or loopback.
    package var isNear: Bool {
        guard isIPv4 else { return high >> 57 == 0x7e || isLinkLocal || isLoopback }
        return ipv4 >> 24 == 10 || ipv4 >> 20 == 0xac1 || ipv4 >> 16 == 0xc0a8
            || ipv4 >> 16 == 0xa9fe || isLoopback
    }

    /// Whether this is an IPv6 address of one link only, which needs a scope (RFC 4291 §2.5.6).
    package var isLinkLocal: Bool { high >> 54 == 0x3fa }

    /// Whether the address and port can belong to a single socket.
    package var isUnicast: Bool {
        port != 0
            && (isIPv4 ? (1..<224).contains(ipv4 >> 24) : high >> 56 != 0xff && high | low != 0)
    }

    /// Returns what an address that `sender` named means on this host, if anything.
    ///
    /// Loopback counts only from this host, and a link-local address is on the sender's link.
    package func interpreted(from sender: SocketAddress) -> SocketAddress? {
        guard isUnicast, !isLoopback || sender.kind == .loopback else { return nil }
        guard isLinkLocal else { return self }
        guard sender.kind == .site, sender.scope != 0 else { return nil }
        return SocketAddress(high: high, low: low, scope: sender.scope, port: port)
    }

    /// Reads 16 address bytes in network order and a port.
    package init(reading reader: inout ByteReader) throws(WireError) {
        let high: UInt64 = try reader.read()
        let low: UInt64 = try reader.read()
        self.init(high: high.byteSwapped, low: low.byteSwapped, port: try reader.read())
    }

    /// The address and the port, without the scope, which has no meaning on another host.
    package var wireBytes: [UInt8] { addressBytes + [UInt8(port & 0xff), UInt8(port >> 8)] }
}
