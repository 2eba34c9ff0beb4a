package import MeshWire

extension JSON {
    /// Appends valid UTF-8 as a JSON string.
    ///
    /// JSON allows DEL and the C1 controls in a string, but a terminal would obey them, so they are escaped too.
    ///
    /// The caller may know that the first `plainCount` bytes need no escape.
    package static func quote(_ text: RawSpan, plainCount: Int = 0, into writer: inout ByteWriter) {
        writer.write(UInt8(ascii: "\""))
        var start: Int = 0
        var offset: Int = plainEnd(of: text, from: plainCount)
        while let byte = text.integer(at: offset, UInt8.self) {
            let next: UInt8 = text.integer(at: offset + 1) ?? 0
            let isC1: Bool = byte == 0xc2 && next < 0xa0
            if byte < 0x80 || isC1 {
                writer.write(text.extracting(start..<offset))
                escape(isC1 ? next : byte, into: &writer)
                if isC1 { offset += 1 }
                start = offset + 1
            }
            offset = plainEnd(of: text, from: offset + 1)
        }
        writer.write(text.extracting(start..<offset))
        writer.write(UInt8(ascii: "\""))
    }

    /// Returns the end of a run of printable ASCII without quotation marks and backslashes.
    package static func plainEnd(of text: RawSpan, from start: Int) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        var offset: Int = start
        // Eight bytes at a time. A carry or a borrow can only mark a byte after one that is marked anyway.
        while let word = text.integer(at: offset, UInt64.self) {
            let outside: UInt64 = word | (word &+ ones) | (word &- ones &* 0x20)
            let quote: UInt64 = (word ^ ones &* 0x22) &- ones
            let backslash: UInt64 = (word ^ ones &* 0x5c) &- ones
            let marks: UInt64 = (outside | quote | backslash) & (ones &* 0x80)
            guard marks == 0 else { return offset + marks.trailingZeroBitCount / 8 }
            offset += 8
        }
        while let byte = text.integer(at: offset, UInt8.self), (0x20..<0x7f).contains(byte),
            byte != 0x22, byte != 0x5c
        {
            offset += 1
        }
        return offset
    }

    private static func escape(_ code: UInt8, into writer: inout ByteWriter) {
        writer.write(UInt8(ascii: "\\"))
        switch Unicode.Scalar(code) {
        case "\"", "\\": writer.write(code)
        case "\n": writer.write(UInt8(ascii: "n"))
        case "\r": writer.write(UInt8(ascii: "r"))
        case "\t": writer.write(UInt8(ascii: "t"))
        default: writer.write("u00\(hexadecimal([code]))".utf8)
        }
    }
}
