import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Stored commands that waited for a confirmation") struct FormerConfirmationTests {
    private static let first = process(1)
    private static let second = process(2)

    private static func process(_ number: UInt8) -> ProcessID {
        ProcessID(
            nodeID: NodeID([UInt8](repeating: number, count: 32)) ?? .zero,
            incarnation: UInt64(number),
            tag: UInt64(number)
        )
    }

    private static func command(
        _ sequence: UInt64,
        of process: ProcessID = first,
        requiresPrimary: Bool = true
    ) -> Command {
        Command(
            type: 1,
            requiresPrimary: requiresPrimary,
            origin: Origin(process),
            sequence: sequence,
            payload: [UInt8(truncatingIfNeeded: sequence)]
        )
    }

    /// A replica that applies what it is given, in a view of its own.
    private struct Bench {
        var replica = Replica(machine: Ledger(), genesis: .zero)
        var log = Log(base: .zero, hash: .zero)
        var epoch = Epoch.zero

        var lines: [UInt64] { (replica.machine as? Ledger)?.lines.map(\.sequence) ?? [] }

        @discardableResult
        mutating func apply(_ body: EntryBody) -> Replica.Effect {
            let position = Position(epoch: epoch, index: log.head + 1)
            log.append(Entry(position: position, body: body), digest: quickDigest)
            return log[position.index].map { replica.apply($0) { $0.signature[0] != 0xff } }
                ?? .none
        }

        mutating func enter(
            _ members: [ProcessID] = [first, second],
            departed: [ProcessID] = [],
            primary: Bool,
            rules: RulesVersion = RulesVersion(number: 1)
        ) {
            epoch = Epoch(counter: epoch.counter + 1, proposer: first.tag)
            let view = View(
                epoch: epoch,
                members: members.map { Member(process: $0, ability: 0, joined: .zero) },
                departed: departed,
                parents: [],
                required: [],
                start: Position(epoch: epoch, index: log.head + 1),
                startHash: log.headHash,
                primary: primary,
                rules: rules
            )
            apply(.view(view))
        }

        func answer(_ sequence: UInt64, of process: ProcessID = first) -> Origins.Answer {
            replica.origins.answer(Origin(process), sequence)
        }
    }

    @Test("it takes effect, one a noop and oldest first, in a primary view alone")
    func noops() {
        var bench = Bench()
        bench.enter(primary: true)
        bench.apply(.noop)
        bench.apply(.command(Self.command(1)))
        bench.apply(.command(Self.command(2, requiresPrimary: false)))
        bench.apply(.command(Self.command(3)))
        // A retry that was sequenced twice.
        bench.apply(.command(Self.command(1)))
        #expect(bench.lines == [2])
        #expect(bench.answer(1) == .unknown)
        bench.enter(primary: false)
        bench.apply(.noop)
        #expect(bench.lines == [2])
        bench.enter(primary: true)
        #expect(bench.lines == [2])
        bench.apply(.noop)
        #expect(bench.lines == [2, 1])
        guard case .done(let outcome) = bench.answer(1) else {
            Issue.record("no outcome")
            return
        }
        #expect(outcome.position == bench.log.headPosition)
        bench.apply(.command(Self.command(1)))
        bench.apply(.noop)
        bench.apply(.noop)
        #expect(bench.lines == [2, 1, 3])
        #expect(bench.replica.unconfirmed.isEmpty)
    }

    @Test("a forged one is answered at once, one of a process that left is dropped")
    func neverConfirmed() {
        var bench = Bench()
        bench.enter(primary: true)
        var forged = Self.command(1)
        forged.signature[0] = 0xff
        bench.apply(.command(forged))
        #expect(bench.replica.unconfirmed.isEmpty)
        #expect(bench.answer(1) != .unknown)
        bench.apply(.command(Self.command(1, of: Self.second)))
        #expect(bench.replica.unconfirmed.count == 1)
        bench.enter([Self.first], departed: [Self.second], primary: true)
        bench.apply(.noop)
        #expect(bench.lines == [])
    }

    @Test("at most 64 wait; a snapshot carries them and refuses more")
    func boundAndSnapshot() throws {
        var bench = Bench()
        bench.enter(primary: true)
        for sequence in 1...70 as ClosedRange<UInt64> {
            bench.apply(.command(Self.command(sequence)))
        }
        #expect(bench.replica.unconfirmed.count == ConsensusLimits.unconfirmed)
        let bytes = bench.replica.snapshot(genesis: .zero)
        var restored = try Replica(restoring: bytes, machine: Ledger(), genesis: .zero)
        #expect(restored.unconfirmed == bench.replica.unconfirmed)
        #expect(restored.snapshot(genesis: .zero) == bytes)
        let position = Position(epoch: bench.epoch, index: bench.log.head + 1)
        _ = restored.confirmFormer(at: position)
        _ = bench.replica.confirmFormer(at: position)
        #expect(restored.snapshot(genesis: .zero) == bench.replica.snapshot(genesis: .zero))
        #expect(restored.snapshot(genesis: .zero) != bytes)
        restored.unconfirmed += bench.replica.unconfirmed
        let long = restored.snapshot(genesis: .zero)
        #expect(throws: WireError.self) {
            try Replica(restoring: long, machine: Ledger(), genesis: .zero)
        }
    }

    @Test("in a merge the winner's stay, and the first view of today's rules drops them")
    func merge() {
        var bench = Bench()
        bench.enter(primary: true)
        bench.apply(.command(Self.command(1)))
        bench.apply(.command(Self.command(2)))
        let head = bench.log.headPosition
        let theirs = Self.command(7, of: Self.second)
        // Of mine, the losing branch had confirmed the second.
        var known = Origins()
        known.note(
            .init(sequence: 2, position: head, result: [2]),
            of: Self.command(2)
        )
        bench.apply(
            .merge(
                MergeRecord(
                    winner: bench.epoch,
                    loser: bench.epoch,
                    fork: .zero,
                    head: head,
                    views: [],
                    buried: [],
                    estranged: [],
                    origins: known.records,
                    commands: [.init(position: head, command: theirs, outcome: .superseded)],
                    isComplete: true,
                    patch: []
                )
            )
        )
        #expect(bench.replica.unconfirmed.map(\.command.sequence) == [1])
        bench.enter(primary: true, rules: .current)
        bench.apply(.command(Self.command(3)))
        #expect(bench.replica.unconfirmed.isEmpty)
        #expect(bench.lines == [3])
    }
}
