/// Lays values out as D-Bus wants them, little-endian, each at a multiple of its type's alignment.
struct BusWriter {
    private(set) var bytes: [UInt8] = []

    /// Adds zeros up to a multiple of `alignment`.
    mutating func align(_ alignment: Int) {
        while !bytes.count.isMultiple(of: alignment) { bytes.append(0) }
    }

    mutating func append(_ other: [UInt8]) {
        bytes += other
    }

    private mutating func write(_ number: some FixedWidthInteger) {
        let size = number.bitWidth / 8
        align(size)
        for index in 0..<size { bytes.append(UInt8(truncatingIfNeeded: number >> (8 * index))) }
    }

    private mutating func write(text: String) {
        // A bus ends the connection of whoever sends a zero byte in a text.
        let text = text.utf8.filter { $0 != 0 }
        write(UInt32(text.count))
        bytes += text + [0]
    }

    private mutating func write(signature: String) {
        precondition(signature.utf8.count <= BusSignature.byteLimit, "a type: \(signature)")
        bytes.append(UInt8(signature.utf8.count))
        bytes += Array(signature.utf8) + [0]
    }

    mutating func write(_ value: BusValue) {
        switch value {
        case .byte(let number): bytes.append(number)
        case .boolean(let flag): write(UInt32(flag ? 1 : 0))
        case .int16(let number): write(number)
        case .uint16(let number): write(number)
        case .int32(let number): write(number)
        case .uint32(let number), .descriptor(let number): write(number)
        case .int64(let number): write(number)
        case .uint64(let number): write(number)
        case .double(let number): write(number.bitPattern)
        case .string(let text), .path(let text): write(text: text)
        case .signature(let types): write(signature: types)
        case .array(let element, let values): write(values, of: element)
        case .structure(let fields):
            align(8)
            for field in fields { write(field) }
        case .entry(let key, let value):
            align(8)
            write(key)
            write(value)
        case .variant(let value):
            write(signature: value.signature)
            write(value)
        }
    }

    private mutating func write(_ values: [BusValue], of element: String) {
        write(UInt32(0))
        let place = bytes.count - 4
        // The length counts neither itself nor what aligns the first element.
        align(BusSignature.alignment(of: element.utf8.first ?? 0))
        let start = bytes.count
        for value in values { write(value) }
        let length = UInt32(bytes.count - start)
        for index in 0..<4 {
            bytes[place + index] = UInt8(truncatingIfNeeded: length >> (8 * index))
        }
    }
}
