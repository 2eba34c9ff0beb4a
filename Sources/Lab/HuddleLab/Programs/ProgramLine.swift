import Foundation
import Huddle
import HuddleClient

/// What a line of a program's standard output means to the lab.
enum ProgramLine {
    case text
    /// A JSON object or array, which belongs in the history.
    case json(String, isReady: Bool)
    case sample(String, metric: String, value: Double)
    /// Looks like a line for the history, but is not one.
    case brokenJSON(String)
    /// Looks like a sample, but is not one.
    case brokenSample(String)

    init(_ bytes: [UInt8]) {
        let text: String = String(decoding: Self.withoutColors(bytes), as: UTF8.self)
            .trimmingCharacters(in: .whitespacesAndNewlines)
        let isBracketed: Bool = text.hasPrefix("{") || text.hasPrefix("[")
        guard isBracketed, let json = try? JSON(parsing: Array(text.utf8)) else {
            if text.contains("metric"), text.contains(/["']metric["']\s*:/) {
                self = .brokenSample(text)
            } else {
                self = Self.resemblesJSON(text) ? .brokenJSON(text) : .text
            }
            return
        }
        // Some readers would end the line at a carriage return.
        let line: String = text.utf8.contains(0x0d) ? text.replacing("\r", with: " ") : text
        if let name = json["metric"]?.text,
            let metric = Metric.named("program.\(name.lowercased())"),
            let value = json["value"]?.double, abs(value) < 1e15
        {
            self = .sample(line, metric: metric.name, value: value)
        } else if (json.elements ?? [json]).contains(where: { $0["metric"] != .none }) {
            self = .brokenSample(text)
        } else {
            self = .json(line, isReady: json["ready"]?.flag == true)
        }
    }

    /// Tells a damaged object or array from a line of a log, such as `[1] done` or `[INFO] started`.
    private static func resemblesJSON(_ text: String) -> Bool {
        if text.hasPrefix("{") || text.contains(#"{""#) { return true }
        let scalar: Regex = /[-+.\deE]+|(?i:true|false|null|none|nan|-?inf(?:inity)?)/
        let rest: Substring = text.dropFirst().drop(while: \.isWhitespace).prefix(100)
        guard text.hasPrefix("[") else { return false }
        guard let first = rest.first, !#""'[{"#.contains(first) else { return true }
        guard let end = rest.prefixMatch(of: scalar)?.range.upperBound else { return false }
        return rest[end...].hasPrefix(",")
            || rest[end...] == "]" && rest.contains(where: \.isLetter)
    }

    /// Removes the colors that some programs add for a terminal; JSON never has a bare escape character.
    private static func withoutColors(_ bytes: [UInt8]) -> [UInt8] {
        guard bytes.contains(0x1b) else { return bytes }
        let parts: [ArraySlice<UInt8>] = bytes.split(
            separator: 0x1b,
            omittingEmptySubsequences: false
        )
        return parts.dropFirst().reduce(into: Array(parts[0])) { plain, part in
            let rest: ArraySlice<UInt8> = part.dropFirst().drop { (0x30...0x3b).contains($0) }
            let isColor: Bool = part.first == UInt8(ascii: "[") && rest.first == UInt8(ascii: "m")
            plain += isColor ? rest.dropFirst() : [0x1b] + part
        }
    }
}
