import Huddle

/// A line of subtitles as plain text, from an event that ffmpeg has written in the ASS format.
struct SubtitleCue: Equatable, Encodable {
    /// In seconds.
    let start: Double
    let end: Double
    let text: String

    /// Returns `nil` for any other line, and for an event without text.
    init?(event line: ArraySlice<UInt8>) {
        guard line.starts(with: "Dialogue:".utf8) else { return nil }
        let fields: [ArraySlice<UInt8>] = line.split(
            separator: UInt8(ascii: ","),
            maxSplits: 9,
            omittingEmptySubsequences: false
        )
        guard fields.count == 10, let start = Self.seconds(fields[1]),
            let end = Self.seconds(fields[2])
        else { return nil }
        (self.start, self.end, text) = (start, end, Self.plainText(fields[9]))
        if text.isEmpty { return nil }
    }

    private static func seconds(_ field: ArraySlice<UInt8>) -> Double? {
        let parts: [Double] = String(decoding: field, as: UTF8.self).split(separator: ":")
            .compactMap { Double($0) }
        guard parts.count == 3, parts.allSatisfy({ abs($0) < 1e6 }) else { return nil }
        return parts.reduce(0) { $0 * 60 + $1 }
    }

    /// Keeps what libass would draw as text: nothing in braces, and no drawing commands.
    private static func plainText(_ source: ArraySlice<UInt8>) -> String {
        let escapes: [Unicode.Scalar: String] = [
            "N": "\n", "n": " ", "h": "\u{a0}", "{": "{", "}": "}",
        ]
        let lastBrace: Int = source.lastIndex(of: UInt8(ascii: "}")) ?? -1
        var (rest, text, isDrawing): (ArraySlice<UInt8>, [UInt8], Bool) = (source, [], false)
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "{"), rest.startIndex <= lastBrace {
                let block: ArraySlice<UInt8> = rest.prefix { $0 != UInt8(ascii: "}") }
                rest = rest.dropFirst(block.count + 1)
                let tags: String = String(decoding: block, as: UTF8.self)
                if let scale = tags.matches(of: /\\p([0-9]+)/).last?.1 {
                    isDrawing = Int(scale) != 0
                }
            } else if isDrawing {
                continue
            } else if byte == UInt8(ascii: "\\"), let next = rest.first,
                let replacement = escapes[Unicode.Scalar(next)]
            {
                rest.removeFirst()
                text += replacement.utf8
            } else {
                text.append(byte)
            }
        }
        // An empty line would end a cue in a browser.
        return String(decoding: text, as: UTF8.self).split(whereSeparator: \.isNewline)
            .filter { !$0.allSatisfy(\.isWhitespace) }.joined(separator: "\n")
    }
}
