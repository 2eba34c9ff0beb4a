import MeshWire

/// Lets an unvalidated host be sent three times the bytes that came from it (RFC 9000, section 8).
struct AmplificationLimit {
    private static let hostLimit: Int = 256
    private static let creditLimit: Int = 3 * Limits.datagramFloorBytes

    private var credit: [SocketAddress: Int] = [:]

    mutating func received(_ byteCount: Int, from address: SocketAddress) {
        if credit.count >= Self.hostLimit { credit.removeAll() }
        let host: SocketAddress = address.with(port: 0)
        credit[host] = min(credit[host, default: 0] + 3 * byteCount, Self.creditLimit)
    }

    /// Returns whether the bytes may be sent, and if so counts them.
    mutating func spend(_ byteCount: Int, on address: SocketAddress) -> Bool {
        let host: SocketAddress = address.with(port: 0)
        guard let left = credit[host], left >= byteCount else { return false }
        credit[host] = left - byteCount
        return true
    }
}
