import HuddleClient
import Testing

@testable import DaemonSimulator

@Suite("Writes and reads that arrive together") struct BatchTests {
    private typealias Request = (operation: String, fields: KeyValuePairs<String, JSON?>)

    /// Sends all requests in one step, and returns their answers.
    private static func ask(
        _ requests: [Request],
        on index: Int,
        of cluster: Cluster
    ) async throws -> [Program.Answer] {
        let program = try cluster.program(on: index)
        var answers: [Int: Program.Answer] = [:]
        for (number, request) in requests.enumerated() {
            program.ask(request.operation, request.fields) { answers[number] = $0 }
        }
        try await cluster.run(for: .seconds(60)) { answers.count == requests.count }
        return try requests.indices.map { try #require(answers[$0]) }
    }

    @Test("share log entries, and keep their own revisions", arguments: [0, 1, 2])
    func revisions(writer: Int) async throws {
        try await Cluster.room(of: 3) { cluster in
            let keys: [JSON] = (100..<200).map { "k\($0)" }
            let revisions = try await Self.ask(
                keys.map { ("values.set", ["key": $0, "value": "v"]) },
                on: writer,
                of: cluster
            ).map { try #require($0.get()["revision"]?.text) }
            #expect(Set(revisions).count == keys.count)
            #expect(Set(revisions.map { $0.split(separator: "-").prefix(3) }).count <= 5)

            let reader = try cluster.program(on: (writer + 1) % 3)
            let listed = try await cluster.ask(reader, "values.list")["values"]?.elements
            #expect(listed?.map { $0["revision"]?.text } == revisions)

            let answers = try await Self.ask(
                [
                    ("values.set", ["key": keys[0], "value": "w"]),
                    ("values.set", ["key": keys[7], "value": "w", "ifAbsent": true]),
                    (
                        "values.set",
                        ["key": keys[8], "value": "w", "ifRevision": .string(revisions[8])]
                    ),
                    (
                        "values.set",
                        ["key": keys[9], "value": "w", "ifRevision": .string(revisions[8])]
                    ),
                ],
                on: writer,
                of: cluster
            )
            let conflicts = answers.map { answer -> String? in
                guard case .failure(let failure) = answer else { return nil }
                return failure.details?["current"]?.text
            }
            #expect(conflicts == [nil, revisions[7], nil, revisions[9]])
        }
    }

    @Test("a read sees the writes before it on its connection") func order() async throws {
        try await Cluster.room(of: 3) { cluster in
            let values: [JSON] = (0..<20).map { "v\($0)" }
            let answers = try await Self.ask(
                values.flatMap { value -> [Request] in
                    [("values.set", ["key": "k", "value": value]), ("values.get", ["key": "k"])]
                },
                on: 1,
                of: cluster
            )
            let read = try answers.compactMap { try $0.get()["value"] }
            for (number, value) in read.enumerated() { #expect(values[number...].contains(value)) }
            #expect(read.count == values.count)
        }
    }

    @Test("a side without a majority refuses each of them") func cutOff() async throws {
        try await Cluster.room(of: 3) { cluster in
            cluster.isolate(2)
            try await cluster.run(for: .seconds(5))
            let keys: [JSON] = (0..<10).map { "k\($0)" }
            let answers = try await Self.ask(
                keys.flatMap { key -> [Request] in
                    [("values.set", ["key": key, "value": "v"]), ("values.get", ["key": key])]
                },
                on: 2,
                of: cluster
            )
            let codes = answers.map {
                if case .failure(let failure) = $0 { failure.code } else { "" }
            }
            #expect(Set(codes) == ["suspended"])
        }
    }
}
