// A scenario's file: its statements, and the transcript below them.
extension Scenario {
    /// Reads a scenario; throws at the first line that says nothing known.
    package init(parsing text: String) throws(ScenarioSyntaxError) {
        var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        if let ruler = lines.firstIndex(where: { Self.trimmed($0) == "----" }) {
            var golden = lines[(ruler + 1)...]
            while golden.last == "" { golden.removeLast() }
            transcript = golden.joined(separator: "\n")
            lines.removeSubrange(ruler...)
        }
        while lines.last == "" { lines.removeLast() }
        source = lines.joined(separator: "\n")
        var parser = ScenarioParser(scenario: self)
        for (index, line) in lines.enumerated() { try parser.read(line, number: index + 1) }
        self = try parser.finish(line: max(1, lines.count))
    }

    /// The scenario's text with this transcript below it.
    package func text(transcript: [String]) -> String {
        ([source, "----"] + transcript).joined(separator: "\n") + "\n"
    }

    /// The first line of a run's transcript that is not the one below the scenario, if it has one there.
    package func difference(from lines: [String]) -> ScenarioFailure? {
        guard let transcript else { return nil }
        // Blank lines and spaces around a line are an editor's, and mean nothing.
        let golden: [(offset: Int, element: Substring)] =
            transcript.split(separator: "\n", omittingEmptySubsequences: false).map(Self.trimmed)
            .enumerated().filter { !$0.element.isEmpty }
        let count = max(golden.count, lines.count)
        guard
            let index = (0..<count).first(where: { index in
                index >= golden.count || index >= lines.count
                    || golden[index].element != Self.trimmed(lines[index])
            })
        else {
            guard golden.isEmpty else { return nil }
            return ScenarioFailure(
                line: 1,
                statement: "----",
                reason: "no evidence: the transcript is empty",
                observations: 0
            )
        }
        let offset: Int =
            index < golden.count ? golden[index].offset : golden.last.map { $0.offset + 1 } ?? 0
        // The ruler stands between the two.
        let above = source.split(separator: "\n", omittingEmptySubsequences: false).count + 1
        return ScenarioFailure(
            line: above + offset + 1,
            statement: index < golden.count ? String(golden[index].element) : "end of transcript",
            reason: index < lines.count
                ? "the run produced `\(lines[index])`" : "the run ended earlier"
        )
    }

    private static func trimmed(_ line: some StringProtocol) -> Substring {
        var text: Substring = Substring(line).drop(while: \.isWhitespace)
        while text.last?.isWhitespace == true { text.removeLast() }
        return text
    }
}
