import Huddle
import HuddleTesting

/// A room of three in which every kind of write leaves a numbered mark, so that one test covers all kinds.
@MainActor
struct MarkedRoom {
    enum Write: CaseIterable {
        case value, conditionalValue, deletion, logEntry, command
    }

    struct Marks: ReplicableState {
        var numbers: [UInt8] = []
        mutating func apply(_ number: UInt8) { numbers.append(number) }
    }

    private static let numbers: Range<UInt8> = 0..<6

    let room: TestRoom
    let replicas: [Replicated<Marks>]
    private let kind: Write

    init(_ kind: Write, policy: PartitionPolicy? = nil, isDurable: Bool = false) async throws {
        let room = try await TestRoom(of: 3, policy: policy, isDurable: isDurable)
        var replicas: [Replicated<Marks>] = []
        for index in 0..<3 {
            replicas.append(
                try await room.run(as: index) { _ in
                    try await room.rooms[index].standingSession("marks").replicate(Marks())
                }
            )
        }
        for number in Self.numbers where kind == .deletion {
            try await room.run(as: 0) { try await $0.values.set("\(number)", to: []) }
        }
        try await room.simulation.settle(within: .seconds(10))
        self.room = room
        self.replicas = replicas
        self.kind = kind
    }

    /// How a final write fails on a cut-off side; a command waits for the timeout of `submit`.
    var refusal: HuddleError.Kind { kind == .command ? .timedOut : .suspended }

    /// Writes a mark as a member; call it from that member's program.
    func write(_ number: UInt8, as index: Int, mergeable: Bool = false) async throws {
        let session = room.sessions[index]
        switch kind {
        case .value: try await session.values.set("\(number)", to: [], mergeable: mergeable)
        case .conditionalValue:
            try await session.values.set("\(number)", to: [], if: .absent, mergeable: mergeable)
        case .deletion: try await session.values.delete("\(number)", mergeable: mergeable)
        case .logEntry: try await session.log.append([number], mergeable: mergeable)
        case .command: try await replicas[index].submit(number, mergeable: mergeable)
        }
    }

    /// Writes a mark as a member, and returns the error if that fails.
    func attempt(
        _ number: UInt8,
        as index: Int,
        mergeable: Bool = false
    ) async throws -> HuddleError? {
        try await room.failure(as: index) { _ in
            try await write(number, as: index, mergeable: mergeable)
        }
    }

    /// The sorted marks in each member's own copy of the state.
    var marks: [[UInt8]] {
        get async {
            var all: [[UInt8]] = []
            for index in 0..<3 { all.append(await marks(at: index).sorted()) }
            return all
        }
    }

    private func marks(at index: Int) async -> [UInt8] {
        let session = room.sessions[index]
        let keys = await session.values.all.compactMap { UInt8($0.key) }
        switch kind {
        case .value, .conditionalValue: return keys
        case .deletion: return Self.numbers.filter { !keys.contains($0) }
        case .logEntry: return await session.log.entries.flatMap(\.payload)
        case .command: return replicas[index].state.numbers
        }
    }
}
