import Huddle
import HuddleClient

/// A member of a request that its operation does not have.
///
/// It is refused, because ignoring it would do something else than the client has asked for.
struct UnknownField {
    private static let conditions: [String] = ["ifAbsent", "ifRevision", "expect"]
    /// The words that other systems, or Huddle's command line, use for a field.
    private static let synonyms: [String: [String]] = [
        "to": ["recipient", "target", "peer", "member", "destination"],
        "duration": ["for", "seconds", "time", "expires"],
        "seconds": ["for", "duration", "expires", "lifetime", "ttl"],
        "partition": ["cut"],
        "channel": ["topic", "subject"],
    ]

    let name: String
    let operation: String

    /// Returns the error; `known` are the operation's fields, and `unused` those that the request lacks.
    func failure(known: [String], unused: [String]) -> ControlFailure {
        let problem: String = "'\(operation)' has no field '\(name.prefix(64))'"
        return ControlFailure("request", problem, hint: hint(known: known, unused: unused), exit: 2)
    }

    private func hint(known: [String], unused: [String]) -> String {
        let meant: String? =
            unused.first(where: resembles)
            ?? known.first { Self.synonyms[$0]?.contains(where: resembles) == true }
        if let meant { return "did you mean '\(meant)'?" }
        if resembles("fence") {
            return "only 'values.set', 'values.delete' and 'values.import' take a fence"
        }
        if isCondition {
            return "only 'values.set' and 'values.delete' have conditions: "
                + Self.conditions.joined(separator: ", ")
        }
        return known.isEmpty
            ? "it takes no fields" : "its fields are \(known.joined(separator: ", "))"
    }

    private var isCondition: Bool {
        let third: Character? = name.lowercased().hasPrefix("if") ? name.dropFirst(2).first : "a"
        return third.map { $0.isUppercase || $0 == "_" || $0 == "-" } ?? true
            || Self.conditions.contains(where: resembles)
    }

    /// Apart from case and separators, a name may have another ending, one slip from four letters on, and two from eight.
    private func resembles(_ known: String) -> Bool {
        let given: [UInt8] = name.lowercased().utf8.filter { $0 != 0x5f && $0 != 0x2d }
        let wanted: [UInt8] = Array(known.lowercased().utf8)
        let endings: [[UInt8]] = [Array("s".utf8), Array("ed".utf8), wanted.suffix(1)]
        return endings.contains { given == wanted + $0 }
            || Self.isWithin(min(wanted.count / 4, 2), given[...], wanted[...])
    }

    /// Whether so many insertions, deletions, substitutions or transpositions turn one word into the other.
    private static func isWithin(
        _ edits: Int,
        _ a: ArraySlice<UInt8>,
        _ b: ArraySlice<UInt8>
    ) -> Bool {
        let common: Int = zip(a, b).prefix { $0 == $1 }.count { _ in true }
        let (a, b) = (a.dropFirst(common), b.dropFirst(common))
        guard edits > 0, !a.isEmpty, !b.isEmpty else { return max(a.count, b.count) <= edits }
        let isSwapped: Bool = a.prefix(2).elementsEqual(b.prefix(2).reversed())
        return ([(1, 0), (0, 1), (1, 1)] + (isSwapped ? [(2, 2)] : [])).contains {
            isWithin(edits - 1, a.dropFirst($0), b.dropFirst($1))
        }
    }
}
