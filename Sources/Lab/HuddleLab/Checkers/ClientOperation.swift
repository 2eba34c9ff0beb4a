import Huddle
import HuddleClient
import HuddleConsole

/// One call of a client, from its invocation to its outcome.
struct ClientOperation: Sendable {
    enum Outcome: String { case ok, fail, unknown }

    /// The same number for all operations of one process, which follow each other.
    let client: Int
    let function: String
    let key: JSON
    /// The argument, or the result of a read.
    var value: JSON
    var outcome: Outcome = .unknown
    let invocation: HistoryEntry
    /// `nil` if the outcome is unknown.
    var completion: HistoryEntry?

    /// Whether it had certainly ended when another began.
    func precedes(_ other: ClientOperation) -> Bool {
        guard let completion else { return false }
        return completion.source == other.invocation.source
            ? completion.line < other.invocation.line : completion.time < other.invocation.earliest
    }

    /// What it asked and heard, such as `read x = 3`.
    var text: String {
        let argument: String =
            if let elements = value.elements, elements.count > 4 {
                "\(elements.count) elements"
            } else {
                String(value.description.prefix(60))
            }
        let subject: String = key == .null ? "" : " \((key.text ?? key.description).prefix(40))"
        return "\(function)\(subject) \(function == "read" ? "= " : "")\(argument)"
            + (outcome == .ok ? "" : " (\(outcome.rawValue))")
    }

    /// The same with its place in the history.
    var description: String {
        guard let node = invocation.node else {
            return
                "lines \(invocation.line) to \(completion.map { "\($0.line)" } ?? "the end"): \(text)"
        }
        let end: String = completion.map { "to \(decimals($0.time, 3)) s" } ?? "s and later"
        return "\(decimals(invocation.time, 3)) \(end) on \(node): \(text)"
    }
}

/// One line that a client has printed.
struct HistoryEntry: Sendable {
    /// Counted from 1.
    let line: Int
    /// The line was printed between these times; a history without times has the line's number in both.
    let earliest: Double
    let time: Double
    let node: String?
    /// Lines with the same source are in their exact order.
    let source: String
}
