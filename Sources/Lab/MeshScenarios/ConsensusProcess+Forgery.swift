import MeshSimulator
import MeshWire

extension ConsensusProcess {
    /// A control datagram with its message changed as the forgery says, and a checksum that fits.
    static func forged(
        _ datagram: [UInt8],
        _ forgery: Scenario.Forgery,
        receiver tag: UInt64
    ) -> [UInt8] {
        var bytes = Array(datagram.dropLast(8))
        if forgery.readdresses {
            write(tag, at: receiver, into: &bytes)
            write(tag, at: message + 12, into: &bytes)
        }
        switch forgery.sender {
        case .same: break
        case .nobody: write(0, at: message + 4, into: &bytes)
        case .receiver: write(tag, at: message + 4, into: &bytes)
        }
        // A heartbeat's commit stands behind the header's 42 bytes and its sequence.
        if let commit = forgery.commit { write(commit, at: message + 46, into: &bytes) }
        var checksum = TraceHash()
        checksum.update(bytes.raw)
        var writer = ByteWriter(capacity: bytes.count + 8)
        writer.write(bytes)
        writer.write(checksum.finish())
        return writer.bytes
    }

    private static func write(_ number: UInt64, at offset: Int, into bytes: inout [UInt8]) {
        guard offset + 8 <= bytes.count else { return }
        for place in 0..<8 {
            bytes[offset + place] = UInt8(truncatingIfNeeded: number >> UInt64(8 * place))
        }
    }
}
