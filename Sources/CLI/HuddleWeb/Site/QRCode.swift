import CQREncode

/// A QR code for a terminal or a web page.
package struct QRCode {
    /// The light border that scanners need, in modules.
    private static let quietZone: Int = 4

    private let size: Int
    /// Row by row; `true` is dark.
    private let modules: [Bool]

    /// Returns `nil` if the text is empty or too long.
    package init?(encoding text: String) {
        guard let code = unsafe QRcode_encodeString8bit(text, 0, QR_ECLEVEL_L) else { return nil }
        defer { unsafe QRcode_free(code) }
        size = Int(unsafe code.pointee.width)
        // libqrencode returns one byte per module, with the colour in the lowest bit.
        modules = (0..<size * size).map { unsafe code.pointee.data[$0] & 1 == 1 }
    }

    /// The width of ``text`` on the screen.
    package var columns: Int { size + 2 * Self.quietZone }

    /// The code in half blocks, black on white in palette colours that themes do not redefine.
    package var text: String {
        lines(drawsDark: true).map { "\u{1b}[38;5;16;48;5;231m\($0)\u{1b}[0m" }.joined(
            separator: "\n"
        )
    }

    /// The code without colours, for light text on a dark background.
    package var plainText: String { lines(drawsDark: false).joined(separator: "\n") }

    private func lines(drawsDark: Bool) -> [String] {
        let range: Range<Int> = -Self.quietZone..<size + Self.quietZone
        return stride(from: range.lowerBound, to: range.upperBound, by: 2).map { row in
            range.map { column in
                switch (isDark(row, column) == drawsDark, isDark(row + 1, column) == drawsDark) {
                case (true, true): "█"
                case (true, false): "▀"
                case (false, true): "▄"
                case (false, false): " "
                }
            }.joined()
        }
    }

    /// The modules with their border, row by row; "1" is dark.
    var rows: [String] {
        let range: Range<Int> = -Self.quietZone..<size + Self.quietZone
        return range.map { row in String(range.map { isDark(row, $0) ? "1" : "0" }) }
    }

    private func isDark(_ row: Int, _ column: Int) -> Bool {
        0..<size ~= row && 0..<size ~= column && modules[row * size + column]
    }
}
