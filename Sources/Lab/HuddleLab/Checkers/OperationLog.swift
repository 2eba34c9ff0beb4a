import Foundation
import Huddle
import HuddleClient

/// Why a history cannot be judged.
struct HistoryError: Error, Sendable {
    let line: Int
    let message: String
}

/// Pairs the invocations in a history with their outcomes.
///
/// A line is either what a client has printed, or a line of `history.ndjson`, which has that under `data`.
struct OperationLog {
    private struct Client: Hashable {
        let source: String
        let process: JSON
    }

    private(set) var operations: [ClientOperation] = []
    private let functions: [String]
    /// Each client's number, and the index of its operation that has no outcome yet.
    private var clients: [Client: (number: Int, open: Int?)] = [:]

    /// Reads JSON lines, or one JSON array of them.
    init(_ text: String, functions: [String]) throws(HistoryError) {
        self.functions = functions
        if text.first(where: { !$0.isWhitespace }) == "[",
            let entries = (try? JSON(parsing: Array(text.utf8)))?.elements
        {
            for (line, entry) in zip(1..., entries) { try add(entry, line: line) }
            return
        }
        let newline: UInt8 = text.utf8.contains(0x0a) ? 0x0a : 0x0d
        for (line, bytes) in zip(
            1...,
            text.utf8.split(separator: newline, omittingEmptySubsequences: false)
        )
        where !bytes.allSatisfy({ $0 <= 0x20 }) {
            guard let entry = try? JSON(parsing: Array(bytes)) else {
                throw HistoryError(line: line, message: "expected one JSON object on each line")
            }
            try add(entry, line: line)
        }
    }

    private mutating func add(_ json: JSON, line: Int) throws(HistoryError) {
        guard let node = json["node"]?.text, case .some(let data) = json["data"] else {
            let place: Double = Double(line)
            return try add(
                json,
                HistoryEntry(line: line, earliest: place, time: place, node: nil, source: "")
            )
        }
        guard let time = json["time"]?.double, abs(time) < 1e9 else {
            throw HistoryError(line: line, message: "'time' must be the seconds since the start")
        }
        let entry: HistoryEntry = HistoryEntry(
            line: line,
            earliest: min(max(json["since"]?.double ?? time, -1e9), time),
            time: time,
            node: node,
            source: "\(json["incarnation"]?.whole ?? 0) \(json["program"]?.whole ?? 0) \(node)"
        )
        try add(data, entry)
    }

    private mutating func add(_ data: JSON, _ entry: HistoryEntry) throws(HistoryError) {
        func failure(_ message: String) -> HistoryError {
            HistoryError(line: entry.line, message: message)
        }
        func member(_ name: String) -> JSON? { data[name].map(\.canonical) }
        let type: String = data["type"]?.text?.lowercased() ?? ""
        let types: [String] = ["invoke", "ok", "fail", "unknown", "info"]
        let name: String? = data["f"]?.text?.lowercased()
        // Programs print other lines too, and Jepsen lists its faults among the operations.
        guard name != nil || types.dropLast().contains(type), data["process"]?.text != "nemesis"
        else { return }
        guard types.contains(type) else {
            throw failure("'type' must be invoke, ok, fail or unknown")
        }
        let key: Client = Client(source: entry.source, process: member("process") ?? .null)
        var client: (number: Int, open: Int?) = clients[key] ?? (clients.count, nil)
        defer { clients[key] = client }
        guard type != "invoke" else {
            if let open = client.open {
                throw failure(
                    "the operation of line \(operations[open].invocation.line) has no outcome yet; give each concurrent client its own 'process'"
                )
            }
            guard let name, functions.contains(name) else {
                throw failure(
                    "with this checker, 'f' must be one of: \(functions.joined(separator: ", "))"
                )
            }
            let value: JSON? = member("value")
            guard name == "read" || value != .none else {
                throw failure("'\(name)' needs a 'value'")
            }
            guard name != "cas" || value?.elements?.count == 2 else {
                throw failure("the 'value' of 'cas' must be [OLD, NEW]")
            }
            client.open = operations.count
            return operations.append(
                ClientOperation(
                    client: client.number,
                    function: name,
                    key: member("key") ?? .null,
                    value: value ?? .null,
                    invocation: entry
                )
            )
        }
        guard let index = client.open.take() else {
            throw failure("this outcome has no 'invoke' of the same 'process' before it")
        }
        let invoked: ClientOperation = operations[index]
        guard name ?? invoked.function == invoked.function,
            member("key") ?? invoked.key == invoked.key
        else {
            throw failure(
                "its 'f' or 'key' differs from that of its 'invoke' in line \(invoked.invocation.line)"
            )
        }
        guard let outcome = ClientOperation.Outcome(rawValue: type), outcome != .unknown else {
            return
        }
        operations[index].outcome = outcome
        operations[index].completion = entry
        guard invoked.function == "read", outcome == .ok else { return }
        guard case .some(let value) = member("value") else {
            throw failure("a read that is 'ok' needs the 'value' that it has got")
        }
        operations[index].value = value
    }
}

extension JSON {
    /// The one form of all that mean the same, such as 1 and 1.0.
    fileprivate var canonical: JSON {
        switch self {
        case .number(let number): Int64(exactly: number).map(JSON.integer) ?? self
        case .array(let elements): .array(elements.map(\.canonical))
        case .object(let members):
            .object(members.map { Member($0.key, $0.value.canonical) }.sorted { $0.key < $1.key })
        default: self
        }
    }
}
