import Foundation
import Testing

/// Finds the assertions in a bash script that `set -e` would ignore.
///
/// Bash does not exit when `! command` or the left side of `&&` fails. Both are still useful where something
/// reads their status: in a condition, before `||`, and at the end of a script, function or subshell.
enum ShellScript {
    private typealias Node = [String: Any]

    /// Fails the test if the script has such an assertion.
    static func check(_ script: String) throws {
        let problems = try problems(in: script)
        try #require(problems.isEmpty, "\(problems.joined(separator: "\n"))\nin: \(script)")
    }

    static func problems(in script: String) throws -> [String] {
        guard ["!", "&&", "sh -"].contains(where: script.contains) else { return [] }
        var finder = Finder(source: Array(script.utf8))
        finder.visit(try parse(script), isStatusRead: true)
        return finder.problems
    }

    private static func parse(_ script: String) throws -> Node {
        let outcome = try Program.run(
            [],
            input: script,
            prefix: ["sh", "-c", "exec shfmt --language-dialect bash --to-json"]
        )
        try #require(
            outcome.code == 0,
            "shfmt is missing, or rejects the script: \(outcome.errors)"
        )
        return outcome.json
    }

    private struct Finder {
        let source: [UInt8]
        var problems: [String] = []

        mutating func visit(_ node: Node, isStatusRead: Bool) {
            if node["Negated"] as? Bool == true, !isStatusRead {
                report(node, "'!' cannot fail here; write 'COMMAND && false'")
            }
            let type = node["Type"] as? String
            if type == "BinaryCmd" { return visitList(node, isStatusRead: isStatusRead) }
            if type == "CallExpr", startsStrictShell(node) {
                report(node, "a nested 'bash -e' is not checked; pass the script with 'under:'")
            }
            let isOwnStatus = ["FuncDecl", "Subshell", "CmdSubst"].contains(type)
            for (key, value) in node {
                let children = value as? [Node] ?? [value as? Node].compactMap(\.self)
                for (index, child) in children.enumerated() {
                    let isLast = index == children.count - 1 || key == "Items"
                    let isPassedOn = isLast && key != "Do" && (isStatusRead || isOwnStatus)
                    visit(child, isStatusRead: isPassedOn || key == "Cond" && isLast)
                }
            }
        }

        private mutating func visitList(_ node: Node, isStatusRead: Bool) {
            guard let left = node["X"] as? Node, let right = node["Y"] as? Node else { return }
            let start = offset(node["OpPos"])
            let symbol = String(decoding: source[start...].prefix(2), as: UTF8.self)
            let command = right["Cmd"] as? Node ?? [:]
            if symbol == "&&", !isStatusRead, words(of: command) != ["false"] {
                report(node, "the left side of '&&' cannot fail here; write 'FIRST; SECOND'")
            }
            visit(left, isStatusRead: symbol == "&&" || symbol == "||")
            visit(right, isStatusRead: isStatusRead)
        }

        private func startsStrictShell(_ call: Node) -> Bool {
            let words = words(of: call)
            return zip(words, words.dropFirst()).contains { program, option in
                ["sh", "bash"].contains(program) && option.wholeMatch(of: /-\w*e\w*/) != nil
            }
        }

        private func words(of call: Node) -> [String] { (call["Args"] as? [Node] ?? []).map(text) }

        private func offset(_ position: Any?) -> Int { (position as? Node)?["Offset"] as? Int ?? 0 }

        private func text(of node: Node) -> String {
            String(decoding: source[offset(node["Pos"])..<offset(node["End"])], as: UTF8.self)
        }

        private mutating func report(_ node: Node, _ advice: String) {
            problems.append("\(text(of: node)): \(advice)")
        }
    }
}
