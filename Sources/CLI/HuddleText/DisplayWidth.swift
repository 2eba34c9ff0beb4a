import CText

extension String {
    /// The columns that the text takes on a terminal.
    package var displayWidth: Int {
        guard !utf8.allSatisfy({ (0x20..<0x7f).contains($0) }) else { return utf8.count }
        return UTF8Locale.run {
            unicodeScalars.reduce(0) { sum, scalar in
                // A character that is newer than the C library has no known width.
                let width: Int32 = wcwidth(Int32(scalar.value))
                return sum + (width < 0 ? 1 : Int(width))
            }
        }
    }

    /// The longest start of the text that fits into `columns`.
    package func prefix(columns: Int) -> Substring {
        prefix(Self.count(of: self, fitting: columns))
    }

    /// The longest end of the text that fits into `columns`.
    package func suffix(columns: Int) -> Substring {
        suffix(Self.count(of: reversed() as [Character], fitting: columns))
    }

    private static func count(of characters: some Sequence<Character>, fitting columns: Int) -> Int
    {
        var free: Int = columns
        var count: Int = 0
        for character in characters {
            free -= String(character).displayWidth
            guard free >= 0 else { break }
            count += 1
        }
        return count
    }
}
