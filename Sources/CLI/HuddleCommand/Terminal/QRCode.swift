import CQREncode

/// A QR code that can be printed on a terminal.
struct QRCode {
    /// The light border that scanners need, in modules.
    private static let quietZone: Int = 4

    private let size: Int
    /// Row by row; `true` is dark.
    private let modules: [Bool]

    /// Returns `nil` if the text is empty or too long.
    init?(encoding text: String) {
        guard let code = unsafe QRcode_encodeString8bit(text, 0, QR_ECLEVEL_L) else { return nil }
        defer { unsafe QRcode_free(code) }
        size = Int(unsafe code.pointee.width)
        // libqrencode returns one byte per module, with the colour in the lowest bit.
        modules = (0..<size * size).map { unsafe code.pointee.data[$0] & 1 == 1 }
    }

    /// The width of ``text`` on the screen.
    var columns: Int { size + 2 * Self.quietZone }

    /// The code in half blocks, black on white in palette colours that themes do not redefine.
    var text: String {
        let range: Range<Int> = -Self.quietZone..<size + Self.quietZone
        return stride(from: range.lowerBound, to: range.upperBound, by: 2).map { row in
            let blocks: [String] = range.map { column in
                switch (isDark(row, column), isDark(row + 1, column)) {
                case (true, true): "█"
                case (true, false): "▀"
                case (false, true): "▄"
                case (false, false): " "
                }
            }
            return "\u{1b}[38;5;16;48;5;231m\(blocks.joined())\u{1b}[0m"
        }.joined(separator: "\n")
    }

    private func isDark(_ row: Int, _ column: Int) -> Bool {
        0..<size ~= row && 0..<size ~= column && modules[row * size + column]
    }
}
