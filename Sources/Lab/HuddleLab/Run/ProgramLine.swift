import Foundation
import Huddle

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
        let text: String = String(decoding: bytes, as: UTF8.self).trimmingCharacters(
            in: .whitespacesAndNewlines
        )
        let isBracketed: Bool = text.hasPrefix("{") || text.hasPrefix("[")
        guard isBracketed, let json = try? JSON(parsing: Array(text.utf8)) else {
            if text.contains("metric"), text.contains(/["']metric["']\s*:/) {
                self = .brokenSample(text)
            } else {
                self = text.hasPrefix("{") || text.contains(#"{""#) ? .brokenJSON(text) : .text
            }
            return
        }
        // Some readers would end the line at a carriage return.
        let line: String = text.replacing("\r", with: " ")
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
}
