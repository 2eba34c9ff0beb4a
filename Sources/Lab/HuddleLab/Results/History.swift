import Huddle
import HuddleClient
import HuddleConsole

/// The JSON lines that a run's programs printed, and its faults, in order of time.
struct History: Sendable {
    /// One line of one program.
    struct Line: Sendable {
        let time: Double
        let node: Int
        let text: String
        /// The first of the usual keys that it has, or else all its keys.
        let category: String

        init(time: Double, node: Int, text: String) {
            self.time = time
            self.node = node
            self.text = text
            let json: JSON = (try? JSON(parsing: Array(text.utf8))) ?? .null
            let name: String? = ["type", "event", "op", "metric"].lazy.compactMap { json[$0]?.text }
                .first
            let keys: String? = json.members?.prefix(8).map(\.key).joined(separator: ", ")
            category = String((name ?? keys ?? "list").prefix(40))
        }
    }

    private(set) var lines: [Line] = []
    /// The contents of `history.ndjson`.
    private(set) var ndjson: String = ""

    init(_ records: [Record], of experiment: Experiment) {
        let names: [String] = experiment.nodes.all.map { RunDirectory.json($0) }
        for record in records {
            let time: String = #"{"time":\#(decimals(record.time, 6)),"#
            switch record.event {
            case .printed(let text, let program, let incarnation, let since):
                // Only a built-in checker needs these.
                let origin: String =
                    experiment.model == nil
                    ? "" : #""since":\#(decimals(since, 6)),"program":\#(program),"#
                lines.append(Line(time: record.time, node: record.node, text: text))
                ndjson +=
                    time + origin
                    + #""node":\#(names[record.node]),"incarnation":\#(incarnation),"data":\#(text)}\#n"#
            case .began(let index), .ended(let index):
                let fault: Fault = experiment.timeline.faults[index]
                let event: String = if case .began = record.event { "start" } else { "end" }
                ndjson +=
                    time + #""fault":"\#(fault.kind.rawValue)","event":"\#(event)","#
                    + Self.targets(of: fault, node: record.node, names: names) + "}\n"
            default: break
            }
        }
    }

    /// Whether the programs have said nothing but that they are ready.
    var isEmpty: Bool {
        lines.allSatisfy {
            (try? JSON(parsing: Array($0.text.utf8)))?.members?.map(\.key) == ["ready"]
        }
    }

    private static func targets(of fault: Fault, node: Int, names: [String]) -> String {
        guard fault.kind == .partition || fault.kind == .link else {
            return #""target":\#(names[node])"#
        }
        let pairs: Set<NodePair> =
            fault.change?.pairs ?? Set(fault.blocked(around: node, nodeCount: names.count))
        let links: [String] = pairs.sorted { ($0.from, $0.to) < ($1.from, $1.to) }.map {
            "[\(names[$0.from]),\(names[$0.to])]"
        }
        return #""links":[\#(links.joined(separator: ","))]"#
    }
}
