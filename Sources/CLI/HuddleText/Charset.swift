import CText
import Foundation
import Glibc

/// Decodes text that may have an old character set, as subtitles and playlists often do.
package enum Charset {
    /// Returns the text without its byte order mark; bytes that cannot be decoded are lost.
    package static func decode(_ bytes: [UInt8]) -> String {
        // uchardet takes UTF-8 with few accents for another character set, so it sees only the rest.
        if let text = String(bytes: bytes, encoding: .utf8) { return text }
        let converted: [UInt8] = convert(bytes, from: name(of: bytes)) ?? bytes
        return String(bytes: converted, encoding: .utf8) ?? String(decoding: bytes, as: UTF8.self)
    }

    /// Returns the name that iconv knows, or an empty one.
    private static func name(of bytes: [UInt8]) -> String {
        let detector: uchardet_t? = unsafe uchardet_new()
        defer { unsafe uchardet_delete(detector) }
        let input: [CChar] = bytes.map(CChar.init(truncatingIfNeeded:))
        _ = unsafe uchardet_handle_data(detector, input, input.count)
        unsafe uchardet_data_end(detector)
        return unsafe String(cString: uchardet_get_charset(detector))
    }

    /// Converts to UTF-8; returns `nil` for an unknown character set.
    private static func convert(_ bytes: [UInt8], from name: String) -> [UInt8]? {
        guard !name.isEmpty, let converter = unsafe iconv_open("UTF-8//IGNORE", name),
            Int(bitPattern: converter) != -1
        else { return nil }
        defer { unsafe iconv_close(converter) }
        var input: [CChar] = bytes.map(CChar.init(truncatingIfNeeded:))
        var output: [CChar] = Array(repeating: 0, count: 4 * bytes.count)
        var unread: Int = input.count
        var free: Int = output.count
        unsafe input.withUnsafeMutableBufferPointer { input in
            unsafe output.withUnsafeMutableBufferPointer { output in
                var source: UnsafeMutablePointer<CChar>? = input.baseAddress
                var target: UnsafeMutablePointer<CChar>? = output.baseAddress
                // iconv returns early after it has skipped invalid bytes.
                var previous: Int = .max
                while unread > 0, unread < previous {
                    previous = unread
                    _ = unsafe iconv(converter, &source, &unread, &target, &free)
                }
                // Some converters hold the last letter back, in case an accent follows.
                _ = unsafe iconv(converter, nil, nil, &target, &free)
            }
        }
        return output.dropLast(free).map(UInt8.init(truncatingIfNeeded:))
    }
}
