import MeshWire

/// The content of a workload's message: its number, and then that number's low byte as filler.
package enum NumberedPayload {
    /// Returns the payload of a message, which has at least four bytes.
    package static func make(number: Int, size: Int) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 4)
        writer.write(UInt32(truncatingIfNeeded: number))
        let filler: UInt8 = UInt8(truncatingIfNeeded: number)
        return writer.bytes + [UInt8](repeating: filler, count: max(size - 4, 0))
    }

    /// Returns the number of a payload, or `nil` if it is too short.
    package static func number(in payload: [UInt8]) -> Int? {
        var reader: ByteReader = ByteReader(payload.raw)
        return (try? reader.read(UInt32.self)).map { Int($0) }
    }

    /// Whether a payload is exactly the one that was made for this number and size.
    package static func isIntact(_ payload: [UInt8], number: Int, size: Int) -> Bool {
        payload == make(number: number, size: size)
    }
}
