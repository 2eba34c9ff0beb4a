import Glibc

/// An IPv4 or IPv6 address and a UDP port.
///
/// IPv4 addresses are kept in the mapped form `::ffff:a.b.c.d`, so that one comparison serves both.
public struct SocketAddress: Hashable, Comparable, Sendable, BitwiseCopyable {
    /// The first 8 bytes of the address, big-endian.
    public let high: UInt64
    /// The last 8 bytes of the address, big-endian.
    public let low: UInt64
    /// The interface a link-local IPv6 address belongs to; zero elsewhere.
    public let scope: UInt32
    /// The UDP port.
    public let port: UInt16

    /// The IPv6 address made of two big-endian words.
    public init(high: UInt64, low: UInt64, scope: UInt32 = 0, port: UInt16) {
        self.high = high
        self.low = low
        self.scope = scope
        self.port = port
    }

    /// The IPv4 address `a.b.c.d`.
    public init(_ a: UInt8, _ b: UInt8, _ c: UInt8, _ d: UInt8, port: UInt16) {
        let word = UInt64(a) << 24 | UInt64(b) << 16 | UInt64(c) << 8 | UInt64(d)
        self.init(high: 0, low: 0xffff_0000_0000 | word, port: port)
    }

    /// Whether this is an IPv4 address.
    public var isIPv4: Bool { high == 0 && low >> 32 == 0xffff }

    /// The IPv4 address as one big-endian word; meaningful if ``isIPv4``.
    public var ipv4: UInt32 { UInt32(truncatingIfNeeded: low) }

    /// Whether the address is the machine's own loopback.
    public var isLoopback: Bool { isIPv4 ? ipv4 >> 24 == 127 : high == 0 && low == 1 }

    /// The same address with another port.
    public func with(port: UInt16) -> SocketAddress {
        SocketAddress(high: high, low: low, scope: scope, port: port)
    }

    /// The 16 bytes of the address in network order, IPv4 mapped.
    public var addressBytes: [UInt8] {
        [high, low].flatMap { word in
            (0..<8).map { UInt8(truncatingIfNeeded: word >> (56 - 8 * $0)) }
        }
    }

    /// Orders by address, then scope, then port; any total order would do.
    public static func < (left: SocketAddress, right: SocketAddress) -> Bool {
        (left.high, left.low, left.scope, left.port)
            < (right.high, right.low, right.scope, right.port)
    }
}

extension SocketAddress: CustomStringConvertible {
    /// `a.b.c.d:port` or `[address%scope]:port`, with the zeros of IPv6 compressed (RFC 5952).
    public var description: String {
        guard !isIPv4 else {
            let word = ipv4
            return "\(word >> 24).\(word >> 16 & 255).\(word >> 8 & 255).\(word & 255):\(port)"
        }
        let groups = [high, low].flatMap { word in
            stride(from: 48, through: 0, by: -16).map { UInt16(truncatingIfNeeded: word >> $0) }
        }
        let zone = scope == 0 ? "" : "%\(scope)"
        return "[\(compressed(groups))\(zone)]:\(port)"
    }

    private func compressed(_ groups: [UInt16]) -> String {
        var longest = 0..<0
        var start = 0
        while start < groups.count {
            let run = groups[start...].prefix { $0 == 0 }
            if run.count > max(1, longest.count) { longest = run.startIndex..<run.endIndex }
            start += max(1, run.count)
        }
        func text(_ part: ArraySlice<UInt16>) -> String {
            part.map { String($0, radix: 16) }.joined(separator: ":")
        }
        guard !longest.isEmpty else { return text(groups[...]) }
        return text(groups[..<longest.lowerBound]) + "::" + text(groups[longest.upperBound...])
    }
}

extension SocketAddress {
    /// The address that `text` names: `1.2.3.4:5`, `[::1]:5` or `[fe80::1%2]:5`.
    ///
    /// `nil` for anything else; host names are not looked up.
    public init?(_ text: some StringProtocol) {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[colon...].dropFirst())
        else { return nil }
        let host: Substring = Substring(text[..<colon])
        guard host.hasPrefix("["), host.hasSuffix("]") else {
            guard let bytes = Self.parse(host, family: AF_INET) else { return nil }
            self.init(bytes[0], bytes[1], bytes[2], bytes[3], port: port)
            return
        }
        let parts: [Substring] = host.dropFirst().dropLast()
            .split(separator: "%", maxSplits: 1, omittingEmptySubsequences: false)
        guard let bytes = Self.parse(parts[0], family: AF_INET6),
            let scope = parts.count == 2 ? UInt32(parts[1]) : 0
        else { return nil }
        self.init(
            high: bytes[..<8].reduce(0) { $0 << 8 | UInt64($1) },
            low: bytes[8...].reduce(0) { $0 << 8 | UInt64($1) },
            scope: scope,
            port: port
        )
    }

    /// Returns 16 bytes that begin with the address, in network order.
    private static func parse(_ host: Substring, family: Int32) -> [UInt8]? {
        // C would ignore what follows a zero byte.
        guard !host.utf8.contains(0) else { return nil }
        var bytes: [UInt8] = Array(repeating: 0, count: 16)
        return unsafe inet_pton(family, String(host), &bytes) == 1 ? bytes : nil
    }
}
