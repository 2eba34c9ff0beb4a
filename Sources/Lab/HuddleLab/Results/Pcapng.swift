import Foundation
import MeshWire

/// Encodes captured datagrams as raw IP packets in the pcapng format.
enum Pcapng {
    /// The start of a run is shown as midnight of 1 January 2000, UTC; in microseconds since 1970.
    private static let runStart: Int64 = 946_684_800_000_000

    /// The section header, and one interface with the link type RAW.
    static func header(interface name: String) -> [UInt8] {
        block(0x0a0d_0d0a, little(0x1a2b_3c4d, 4) + little(1, 2) + little(0, 2) + little(-1, 8))
            + block(
                1,
                little(101, 2) + little(0, 2) + little(0, 4) + option(2, Array(name.utf8))
                    + option(0, [])
            )
    }

    /// An enhanced packet block, with the direction as its flags and the verdict as its comment.
    static func packet(
        _ record: PacketRecord,
        local: SocketAddress,
        nanosecondsSinceStart: Int64
    ) -> [UInt8] {
        let peer: SocketAddress = SocketAddress(record.peer) ?? local
        let bytes: [UInt8] = ip(
            Array(record.bytes),
            from: record.isOutgoing ? local : peer,
            to: record.isOutgoing ? peer : local
        )
        return packet(
            ip: bytes,
            verdict: record.verdict,
            isOutgoing: record.isOutgoing,
            nanosecondsSinceStart: nanosecondsSinceStart
        )
    }

    /// The same for a whole IP packet.
    static func packet(
        ip bytes: [UInt8],
        verdict: String,
        isOutgoing: Bool,
        nanosecondsSinceStart: Int64
    ) -> [UInt8] {
        let time: Int = Int(runStart &+ nanosecondsSinceStart / 1000)
        let fields: [UInt8] = [0, time >> 32, time, bytes.count, bytes.count].flatMap {
            little($0, 4)
        }
        let options: [UInt8] =
            option(1, Array(verdict.utf8)) + option(2, little(isOutgoing ? 2 : 1, 4))
            + option(0, [])
        return block(6, fields + padded(bytes) + options)
    }

    /// The UDP checksum is zero, because the payload is not the one that was sent.
    private static func ip(
        _ payload: [UInt8],
        from source: SocketAddress,
        to destination: SocketAddress
    ) -> [UInt8] {
        let udp: [UInt8] =
            [Int(source.port), Int(destination.port), payload.count + 8, 0].flatMap(big) + payload
        guard source.isIPv4, destination.isIPv4 else {
            return [0x60, 0, 0, 0] + big(udp.count) + [17, 64] + source.addressBytes
                + destination.addressBytes + udp
        }
        var header: [UInt8] = [0x4500, udp.count + 20, 0, 0x4000, 0x4011, 0].flatMap(big)
        header += source.addressBytes.suffix(4) + destination.addressBytes.suffix(4)
        let sum: Int = stride(from: 0, to: 20, by: 2).reduce(0) {
            $0 + Int(header[$1]) << 8 + Int(header[$1 + 1])
        }
        header[10..<12] = big(0xffff - ((sum - 1) % 0xffff + 1))[...]
        return header + udp
    }

    private static func block(_ type: Int, _ body: [UInt8]) -> [UInt8] {
        let length: [UInt8] = little(body.count + 12, 4)
        return little(type, 4) + length + body + length
    }

    private static func option(_ code: Int, _ value: [UInt8]) -> [UInt8] {
        little(code, 2) + little(value.count, 2) + padded(value)
    }

    private static func padded(_ bytes: [UInt8]) -> [UInt8] {
        bytes + [UInt8](repeating: 0, count: -bytes.count & 3)
    }

    private static func little(_ value: Int, _ size: Int) -> [UInt8] {
        (0..<size).map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
    }

    private static func big(_ value: Int) -> [UInt8] { little(value, 2).reversed() }
}
