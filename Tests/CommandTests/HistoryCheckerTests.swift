import Foundation
import MeshWire
import Testing

@testable import HuddleLab

@Suite("The built-in checkers", .sideBySide)
struct HistoryCheckerTests {
    /// Turns steps such as `0 invoke write 1` into JSON lines.
    private static func history(_ steps: String) -> String {
        steps.components(separatedBy: ";").map { step in
            let words: [Substring] = step.split(separator: " ") + ["null"]
            return
                #"{"process":\#(words[0]),"type":"\#(words[1])","f":"\#(words[2])","value":\#(words[3])}"#
        }.joined(separator: "\n")
    }

    private static let stale = history(
        "0 invoke write 1; 0 ok write; 0 invoke write 2; 0 ok write; 1 invoke read; 1 ok read 1"
    )

    @Test(
        "a set keeps what was acknowledged, and has nothing else",
        arguments: [
            ("0 invoke add 1; 0 ok add; 1 invoke read; 1 ok read [1.0]", Verdict.passed),
            ("0 invoke add 1; 0 ok add; 1 invoke read; 1 ok read []", .failed),
            (
                "0 invoke add 1; 0 ok add; 1 invoke read; 1 ok read []; 2 invoke read; 2 ok read [1]",
                .failed
            ),
            (
                "0 invoke add 1; 0 ok add; 1 invoke read; 1 ok read []; 0 invoke add 2; 1 invoke read; 1 ok read [1]",
                .passed
            ),
            (
                "0 invoke add 1; 0 ok add; 0 invoke add 2; 0 unknown add; 1 invoke read; 1 ok read [2,1]",
                .passed
            ),
            (
                "0 invoke add 1; 0 ok add; 0 invoke add 2; 0 fail add; 1 invoke read; 1 ok read [1,2]",
                .failed
            ),
            ("1 invoke read; 1 ok read [1]; 0 invoke add 1; 0 ok add", .failed),
            ("0 invoke add 1; 1 invoke read; 0 ok add; 1 ok read []", .invalid),
            ("0 invoke add 1; 0 ok add; 1 invoke read; 1 info read", .invalid),
        ]
    )
    func set(steps: String, verdict: Verdict) throws {
        #expect(try HistoryModel.set.judge(Self.history(steps)).verdict == verdict)
    }

    private struct Call {
        var function: String
        var old: Int?
        var new: Int?
        var outcome = "unknown"
        var start: Int
        var end = Int.max
    }

    /// The definition itself: tries every order that the times allow, with and without each unknown call.
    private static func isLinearizable(_ rest: [Call], from value: Int? = nil) -> Bool {
        guard let limit = rest.filter({ $0.outcome == "ok" }).map(\.end).min() else { return true }
        return rest.indices.contains { index in
            let call = rest[index]
            guard call.outcome != "fail", call.start < limit,
                call.function == "write" || call.old == value
            else { return false }
            return isLinearizable(
                rest.indices.filter { $0 != index }.map { rest[$0] },
                from: call.new ?? value
            )
        }
    }

    @Test("the register's verdict is that of brute force, and its witness contradicts itself")
    func bruteForce() throws {
        var random = SeededGenerator(seed: 9)
        var counts: [Verdict: Int] = [:]
        func text(_ value: Int?) -> String { value.map(String.init) ?? "null" }
        for _ in 0..<3000 {
            var (calls, steps, open): ([Call], [String], [Int: Int]) = ([], [], [:])
            for time in 0..<14 {
                let process = Int(random.next() % 3)
                let seen = [nil, 1, 2, 3][Int(random.next() % 4)]
                if let index = open.removeValue(forKey: process) {
                    calls[index].outcome =
                        ["ok", "ok", "ok", "ok", "fail", "unknown"][Int(random.next() % 6)]
                    calls[index].end = time
                    steps.append(
                        "\(process) \(calls[index].outcome) \(calls[index].function) \(text(calls[index].old))"
                    )
                    continue
                }
                let function = ["read", "write", "write", "cas"][Int(random.next() % 4)]
                let new = function == "read" ? nil : 1 + Int(random.next() % 3)
                open[process] = calls.count
                calls.append(Call(function: function, old: seen, new: new, start: time))
                steps.append(
                    "\(process) invoke \(function) "
                        + (function == "cas" ? "[\(text(seen)),\(text(new))]" : text(new))
                )
            }
            let judgment = try HistoryModel.register.judge(
                Self.history(steps.joined(separator: ";"))
            )
            counts[judgment.verdict, default: 0] += 1
            #expect((judgment.verdict != .failed) == Self.isLinearizable(calls), "\(steps)")
            let shown = calls.filter { call in
                judgment.witness.contains { $0.invocation.line == call.start + 1 }
            }
            #expect(Self.isLinearizable(shown) == (judgment.verdict != .failed), "\(steps)")
        }
        #expect(counts[.passed] ?? 0 > 100 && counts[.failed] ?? 0 > 100, "\(counts)")
    }

    @Test("a stale read among 20,000 operations has a witness of three")
    func witness() throws {
        let steps = (1...10_000).map {
            "0 invoke write \($0); 0 ok write; 1 invoke read; 1 ok read \($0 == 7000 ? 6999 : $0)"
        }
        let judgment = try HistoryModel.register.judge(Self.history(steps.joined(separator: ";")))
        #expect(judgment.witness.map(\.text) == ["write 6999", "write 7000", "read = 6999"])
    }

    @Test(
        "a line that the lab has read late blames nobody, but one process keeps its order",
        arguments: [("b", 0.9, Verdict.passed), ("b", 1.05, .failed), ("a", 0.9, .failed)]
    )
    func lateLines(reader: String, since: Double, verdict: Verdict) throws {
        let lines = Self.history("0 invoke write 1; 0 ok write; 0 invoke read; 0 ok read").split(
            separator: "\n"
        )
        let text = zip(
            lines,
            [("a", 0.5, 0.5), ("a", 0.9, 1), (reader, since, 1.1), (reader, since, 1.1)]
        ).map {
            #"{"time":\#($1.2),"since":\#($1.1),"node":"\#($1.0)","data":\#($0)}"#
        }
        #expect(try HistoryModel.register.judge(text.joined(separator: "\n")).verdict == verdict)
    }

    @Test("keys are judged apart")
    func keys() throws {
        var lines = Self.stale.split(separator: "\n").map(String.init)
        for index in 2...3 { lines[index] = lines[index].replacing("{", with: #"{"key":"other","#) }
        #expect(try HistoryModel.register.judge(lines.joined(separator: "\n")).verdict == .passed)
    }

    @Test(
        "a line that cannot be understood is named",
        arguments: [
            ("0 ok read 1", 1, "no 'invoke'"),
            ("0 invoke read; 0 invoke read", 2, "its own 'process'"),
            ("0 invoke add 1", 1, "read, write, cas"), ("0 invoke cas 1", 1, "[OLD, NEW]"),
            ("0 invoke read; 0 ok write 1", 2, "differs"),
            ("0 invoke read; 0 okay read", 2, "'type'"),
            ("0 invoke read; 0 ok read ]", 2, "one JSON object"),
        ]
    )
    func mistakes(steps: String, line: Int, cause: String) {
        let error = #expect(throws: HistoryError.self) {
            try HistoryModel.register.judge(Self.history(steps))
        }
        #expect(
            error?.line == line && error?.message.contains(cause) == true,
            "\(String(describing: error))"
        )
    }

    @Test("a history is read in the forms in which people save it")
    func savedForms() throws {
        let home = try Home()
        defer { home.remove() }
        let windows = "\u{feff}" + Self.stale.replacing("\n", with: "\r\n\r\n") + "\r\n"
        let array = "[\n" + Self.stale.replacing("\n", with: ",\n") + "\n]"
        for data in [Data(windows.utf8), windows.data(using: .utf16LittleEndian), Data(array.utf8)]
        {
            try #require(data).write(to: URL(filePath: "\(home.folder)/h"))
            let outcome = try home.run("lab", "judge", "register", "\(home.folder)/h")
            #expect(outcome.code == 3 && outcome.output.contains("read = 1"), "\(outcome.errors)")
        }
    }
}
