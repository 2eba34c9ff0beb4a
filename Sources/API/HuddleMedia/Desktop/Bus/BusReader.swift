/// Reads values as D-Bus lays them out; whatever the bytes are, it throws and never traps.
struct BusReader {
    /// Bytes that are no such values, or more of them than anybody needs.
    struct Malformed: Error {}

    private let bytes: [UInt8]
    private let isBigEndian: Bool
    private var offset = 0
    /// How many values may still come: a byte of a message may stand for many bytes of memory.
    private var budget = Self.valueLimit

    /// The most values of one message.
    static let valueLimit = 1 << 14

    /// Reads from the first byte, which the alignments are counted from.
    init(_ bytes: [UInt8], isBigEndian: Bool) {
        self.bytes = bytes
        self.isBigEndian = isBigEndian
    }

    /// Whether everything was read.
    var isAtEnd: Bool { offset == bytes.count }

    /// Skips the zeros up to a multiple of `alignment`.
    mutating func align(_ alignment: Int) throws(Malformed) {
        while !offset.isMultiple(of: alignment) {
            guard try byte() == 0 else { throw Malformed() }
        }
    }

    /// Reads values of these types.
    mutating func values(of signature: String) throws(Malformed) -> [BusValue] {
        var letters = Array(signature.utf8)[...]
        var values: [BusValue] = []
        while !letters.isEmpty { values.append(try nextValue(of: &letters, depth: 0)) }
        return values
    }

    private mutating func nextValue(
        of letters: inout ArraySlice<UInt8>,
        depth: Int
    ) throws(Malformed) -> BusValue {
        guard let type = BusSignature.takeType(&letters, depth: depth) else { throw Malformed() }
        return try value(of: type, depth: depth)
    }

    /// Reads a value of one whole type.
    private mutating func value(
        of type: ArraySlice<UInt8>,
        depth: Int
    ) throws(Malformed) -> BusValue {
        budget -= 1
        guard budget >= 0, depth <= BusSignature.depthLimit, let letter = type.first else {
            throw Malformed()
        }
        switch letter {
        case UInt8(ascii: "y"): return .byte(try byte())
        case UInt8(ascii: "b"):
            let number: UInt32 = try number()
            guard number <= 1 else { throw Malformed() }
            return .boolean(number == 1)
        case UInt8(ascii: "n"): return .int16(try number())
        case UInt8(ascii: "q"): return .uint16(try number())
        case UInt8(ascii: "i"): return .int32(try number())
        case UInt8(ascii: "u"): return .uint32(try number())
        case UInt8(ascii: "x"): return .int64(try number())
        case UInt8(ascii: "t"): return .uint64(try number())
        case UInt8(ascii: "d"): return .double(Double(bitPattern: try number()))
        case UInt8(ascii: "h"): return .descriptor(try number())
        case UInt8(ascii: "s"): return .string(try text(Int(try number() as UInt32)))
        case UInt8(ascii: "o"): return .path(try text(Int(try number() as UInt32)))
        case UInt8(ascii: "g"): return .signature(try text(Int(try byte())))
        case UInt8(ascii: "v"):
            var letters = Array(try text(Int(try byte())).utf8)[...]
            let value = try nextValue(of: &letters, depth: depth + 1)
            guard letters.isEmpty else { throw Malformed() }
            return .variant(value)
        case UInt8(ascii: "a"): return try array(of: type.dropFirst(), depth: depth + 1)
        case UInt8(ascii: "("):
            try align(8)
            var letters = type.dropFirst().dropLast()
            var fields: [BusValue] = []
            while !letters.isEmpty { fields.append(try nextValue(of: &letters, depth: depth + 1)) }
            return .structure(fields)
        default: throw Malformed()
        }
    }

    private mutating func array(
        of element: ArraySlice<UInt8>,
        depth: Int
    ) throws(Malformed) -> BusValue {
        let count = Int(try number() as UInt32)
        try align(BusSignature.alignment(of: element.first ?? 0))
        guard count <= bytes.count - offset else { throw Malformed() }
        let end = offset + count
        var values: [BusValue] = []
        while offset < end {
            if element.first == UInt8(ascii: "{") {
                try align(8)
                var letters = element.dropFirst().dropLast()
                let key = try nextValue(of: &letters, depth: depth)
                values.append(.entry(key, try nextValue(of: &letters, depth: depth)))
            } else {
                values.append(try value(of: element, depth: depth))
            }
        }
        guard offset == end else { throw Malformed() }
        return .array(of: String(decoding: element, as: UTF8.self), values)
    }

    private mutating func byte() throws(Malformed) -> UInt8 {
        guard offset < bytes.count else { throw Malformed() }
        offset += 1
        return bytes[offset - 1]
    }

    private mutating func number<Number: FixedWidthInteger>() throws(Malformed) -> Number {
        let size = Number.bitWidth / 8
        try align(size)
        var bits: UInt64 = 0
        for index in 0..<size {
            let byte = UInt64(try byte())
            bits |= byte << UInt64(8 * (isBigEndian ? size - 1 - index : index))
        }
        return Number(truncatingIfNeeded: bits)
    }

    /// Reads a text of so many bytes, which a zero byte follows.
    private mutating func text(_ count: Int) throws(Malformed) -> String {
        guard count < bytes.count - offset else { throw Malformed() }
        let part = bytes[offset..<offset + count]
        offset += count
        guard try byte() == 0, !part.contains(0),
            let text = String(validating: part, as: UTF8.self)
        else { throw Malformed() }
        return text
    }
}
