import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleSQLite

/// Compares a state machine's commands with value writes, and checks that a long run leaves nothing behind.
struct MachineBench {
    /// About 500 kB when encoded.
    private struct Table: ReplicableState, Equatable {
        struct Write: Codable {
            let row: Int
            let text: String
        }

        static let rowCount: Int = 10_000

        var rows: [Int: String] = [:]
        var writes: Int = 0

        mutating func apply(_ write: Write) {
            rows[write.row] = write.text
            writes += 1
        }
    }

    private static let names: [String] = ["ada", "bob", "cy"]

    let isJSON: Bool

    func run() async throws(Failure) -> Int32 {
        let folder: URL = FileManager.default.temporaryDirectory.appendingPathComponent(
            "huddle-bench-\(UUID().uuidString)"
        )
        defer { try? FileManager.default.removeItem(at: folder) }
        do {
            let expected: Table = try await measure(in: folder.path)
            try await restart(in: folder.path, expecting: expected)
        } catch {
            throw error as? Failure ?? Failure("failed", "the benchmark did not complete: \(error)")
        }
        return ExitCode.success
    }

    private func measure(in folder: String) async throws -> Table {
        let room: Room = try await start(Self.names[0], in: folder).createRoom(named: "bench")
        var sessions: [Session] = [try await room.standingSession("table")]
        for name in Self.names.dropFirst() {
            sessions.append(try await join(room, as: name, in: folder))
        }
        let initial = Table(
            rows: Dictionary(uniqueKeysWithValues: (0..<Table.rowCount).map { ($0, Self.text($0)) })
        )
        var replicas: [Replicated<Table>] = []
        for session in sessions { replicas.append(try await session.replicate(initial)) }
        let values: Values = sessions[1].values
        let submit: @Sendable (Int) async throws -> Void = { [replica = replicas[1]] in
            try await replica.submit(Table.Write(row: $0 * 7 % Table.rowCount, text: Self.text($0)))
        }

        for writers in [1, 32] {
            var commandSeconds: Double = 0
            var valueSeconds: Double = 0
            // The two alternate, so that a change in the machine's load affects both.
            for _ in 0..<10 {
                commandSeconds += try await time(1600, writers: writers, submit)
                valueSeconds += try await time(1600, writers: writers) {
                    try await values.set("\($0 % 32)", to: Array(Self.text($0).utf8))
                }
            }
            show(
                "commands, \(writers) at a time",
                16_000 / commandSeconds,
                "per second",
                "value writes",
                16_000 / valueSeconds
            )
        }

        var memory: [Double] = []
        var disk: [Double] = []
        for _ in 0..<50 {
            _ = try await time(2000, writers: 8, submit)
            memory.append(try residentBytes() / 1e6)
            disk.append(try bytes(below: "\(folder)/\(Self.names[0])") / 1e6)
        }
        for (name, samples) in [("memory of three nodes", memory), ("disk of one node", disk)] {
            show(
                "\(name), peak in the second 50,000 commands",
                samples[25...].max() ?? 0,
                "MB",
                "the first 50,000",
                samples[..<25].max() ?? 0
            )
        }

        let expected: Table = replicas[1].state
        let late: Session = try await join(room, as: "late", in: folder)
        replicas.append(try await late.replicate(Table()))
        for replica in replicas
        where try await replica.current() != expected || expected.writes != 132_000 {
            throw Failure("failed", "a replica has the wrong state")
        }
        for session in [late] + sessions { await session.node.stop() }
        return expected
    }

    private func restart(in folder: String, expecting expected: Table) async throws {
        var nodes: [Node] = []
        // The node that stopped last can go on alone.
        for name in Self.names.reversed() {
            let node: Node = try await start(name, in: folder)
            nodes.append(node)
            let session: Session? = try await node.resumeRoom()?.standingSession("table")
            guard try await session?.replicate(Table()).current() == expected else {
                throw Failure("failed", "\(name) has the wrong state after a restart of all nodes")
            }
        }
        for node in nodes { await node.stop() }
    }

    private func start(_ name: String, in folder: String) async throws -> Node {
        try await BenchPair.start(name, in: folder) { $0.useSQLite() }
    }

    private func join(_ room: Room, as name: String, in folder: String) async throws -> Session {
        try await start(name, in: folder).join(Invitation(room.invite().link)).standingSession(
            "table"
        )
    }

    /// Returns the seconds that `count` calls take.
    private func time(
        _ count: Int,
        writers: Int,
        _ call: @escaping @Sendable (Int) async throws -> Void
    ) async throws -> Double {
        let start: ContinuousClock.Instant = .now
        try await withThrowingDiscardingTaskGroup { group in
            for first in 0..<writers {
                group.addTask {
                    for number in stride(from: first, to: count, by: writers) {
                        try await call(number)
                    }
                }
            }
        }
        return start.duration(to: .now) / .seconds(1)
    }

    private func show(
        _ name: String,
        _ figure: Double,
        _ unit: String,
        _ baselineName: String,
        _ baseline: Double
    ) {
        BenchRow(
            name: name,
            figure: figure,
            unit: unit,
            limit: .init(name: baselineName, figure: baseline)
        ).show(asJSON: isJSON)
    }

    private func residentBytes() throws -> Double {
        let fields: [Substring] = try String(contentsOfFile: "/proc/self/statm", encoding: .utf8)
            .split(separator: " ")
        return (Double(fields[1]) ?? 0) * Double(getpagesize())
    }

    private func bytes(below folder: String) throws -> Double {
        try FileManager.default.subpathsOfDirectory(atPath: folder).reduce(0) {
            $0
                + Double(
                    (try? URL(fileURLWithPath: "\(folder)/\($1)").resourceValues(forKeys: [
                        .fileSizeKey
                    ]).fileSize) ?? 0
                )
        }
    }

    private static func text(_ number: Int) -> String { "\(number)".padded(44) }
}
