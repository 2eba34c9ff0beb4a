import Huddle
import HuddleClient
import HuddleTesting
import MeshFaults
import Testing

@testable import DaemonSimulator

extension Cluster {
    /// Runs `body` with the daemons of one room, on a perfect network.
    static func room(
        of count: Int,
        policy: PartitionPolicy? = nil,
        _ body: @escaping @Sendable (Cluster) async throws -> Void
    ) async throws {
        try await with(seed: 1, nodes: count) { cluster in
            cluster.simulation.network.set(delay: .milliseconds(5))
            try await cluster.formRoom(policy: policy)
            try await cluster.run(for: .seconds(1))
            try await body(cluster)
            #expect(cluster.ledger.violation?.detail == nil)
        }
    }

    func program(on index: Int) throws -> Program {
        try #require(machines[index].connect("test"))
    }

    @discardableResult
    func ask(
        _ program: Program,
        _ operation: String,
        _ fields: KeyValuePairs<String, JSON?> = [:]
    ) async throws -> JSON {
        var answer: Program.Answer?
        program.ask(operation, fields) { answer = $0 }
        try await run(for: .seconds(60)) { answer != nil }
        return try #require(answer).get()
    }

    func isolate(_ index: Int?) {
        simulation.network.partition(groups: [
            machines.indices.filter { $0 == index }, machines.indices.filter { $0 != index },
        ])
    }
}

extension JSON {
    /// The recipients of a receipt or an offer, as "name outcome".
    var outcomes: [String] {
        (self["recipients"]?.elements ?? []).map {
            "\($0["name"]?.text ?? "") \(($0["outcome"] ?? $0["state"])?.text ?? "")"
        }.sorted()
    }
}
