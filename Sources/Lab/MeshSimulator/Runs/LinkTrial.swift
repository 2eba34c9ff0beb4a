import MeshConsensus
import MeshEngine
import MeshFaults
import MeshSession
import MeshWire

/// Ends a run by moving its healed room to long or slow links without other faults.
///
/// Only on such links can view changes and traffic be held to a bound.
struct LinkTrial {
    private static let stability: String = "a room keeps its view on lossless links"
    private static let efficiency: String =
        "writes take at most 1.5 times the necessary bytes and time"
    private static let writes: Int = 16

    private let run: EngineRun
    private var random: SeededGenerator

    init(_ run: EngineRun) {
        self.run = run
        random = SeededGenerator(seed: run.options.seed).stream("run.trial")
    }

    /// Runs each of the two trials for one seed in ten.
    mutating func perform() throws(Violation) {
        let choice: UInt64 = random.next() % 10
        let writers: [Int] = run.core().map(\.life.node).filter { node in
            guard let process = run.world.nodes[node].process else { return false }
            return process.room?.session(run.session)?.participant(of: process.process) != nil
        }
        guard choice < 2, run.core().count > 1, let writer = writers.randomElement(using: &random)
        else { return }
        try choice == 0 ? lengthenLinks(writer: writer) : throttleLinks(writer: writer)
    }

    private mutating func lengthenLinks(writer: Int) throws(Violation) {
        var long: LinkConditions = LinkConditions()
        long.delay = random.duration(in: .milliseconds(100)...(.seconds(1)))
        let distant: Int? =
            random.happens(0.5) ? run.core().randomElement(using: &random)?.life.node : nil
        run.world.note("trial: \(long) to \(distant.map { "n\($0)" } ?? "all")")
        run.world.faults.setAll(distant == nil ? long : LinkConditions())
        for other in run.world.nodes.indices {
            guard let distant, other != distant else { continue }
            run.world.faults.set(long, from: distant, to: other)
            run.world.faults.set(long, from: other, to: distant)
        }
        // The sudden rise may split the room.
        try run.advance(to: run.world.time + .seconds(5) + long.delay * 2)
        try wait(Convergence.invariant, within: .seconds(10) + long.delay * 120) {
            Convergence().obstacle(run.core()) == nil
        }
        let view: Epoch? = run.core().first?.view?.epoch
        try write(bytes: 8, from: writer, Self.stability, within: .seconds(1) + long.delay * 12)
        try run.advance(to: run.world.time + .seconds(15))
        try check(view)
    }

    private mutating func throttleLinks(writer: Int) throws(Violation) {
        // Attachments and large messages may still be on their way.
        let (before, outsideBefore): (UInt64, UInt64) = (run.world.sentBytes, bytesToOutsiders)
        try run.advance(to: run.world.time + .seconds(2))
        // Members go on probing and dialing a node that has gone, whether they write or not.
        let outsideRate: Double = (Double(bytesToOutsiders) - Double(outsideBefore)) / 2
        guard run.world.sentBytes - before < 30_000 * UInt64(run.core().count) else { return }
        var slow: LinkConditions = LinkConditions()
        let rate: Int64 = 256_000 << Int64(random.next() % 4)
        (slow.rateBitsPerSecond, slow.delay) = (rate, .milliseconds(10))
        run.world.note("trial: \(slow)")
        run.world.faults.setAll(slow)
        let view: Epoch? = run.core().first?.view?.epoch
        let isLeader: Bool = run.world.nodes[writer].process?.role == .leader
        let payload: Int = Self.writes * Limits.valueBytes
        // A follower's first value crosses two links before the leader's links are busy.
        let path: Int64 = Int64(payload + (isLeader ? 0 : Limits.valueBytes))
        let time: Duration = .milliseconds(8000 * path / rate) + slow.delay * 4
        let (start, outsideStart): (UInt64, UInt64) = (run.world.sentBytes, bytesToOutsiders)
        let startTime: Instant = run.world.time
        try write(bytes: Limits.valueBytes, from: writer, Self.efficiency, within: time * 3 / 2)
        let necessary: Int = payload * (run.core().count - 1)
        let unrelated: Double = min(
            outsideRate * ((run.world.time - startTime) / .seconds(1)),
            Double(bytesToOutsiders) - Double(outsideStart)
        )
        let sent: Int = Int(run.world.sentBytes - start) - Int(max(unrelated, 0))
        guard sent <= necessary * 3 / 2 else {
            throw Violation(Self.efficiency, "\(sent) bytes were sent for \(necessary) at \(slow)")
        }
        try check(view)
    }

    /// The bytes that have been sent to the nodes that are not in the room now.
    private var bytesToOutsiders: UInt64 {
        let members: [Int] = run.core().map(\.life.node)
        return run.world.nodes.filter { !members.contains($0.index) }.reduce(0) {
            $0 + $1.addressedBytes
        }
    }

    private func write(
        bytes count: Int,
        from writer: Int,
        _ invariant: String,
        within limit: Duration
    ) throws(Violation) {
        var requests: [UInt64] = []
        for index in 0..<Self.writes {
            let put: RoomCommand = .put(
                key: "trial",
                value: Array(repeating: UInt8(index), count: count)
            )
            requests.append(run.takeRequest(writer, .control))
            try run.perform(
                .submit(requests[index], put, session: run.session, level: .all),
                on: writer
            )
        }
        try wait(invariant, within: limit) { requests.allSatisfy { run.pending[$0] == nil } }
    }

    private func wait(
        _ invariant: String,
        within limit: Duration,
        _ isDone: () -> Bool
    ) throws(Violation) {
        let end: Instant = run.world.time + limit
        while !isDone() {
            guard run.world.time < end else {
                throw Violation(
                    invariant,
                    "the link trial did not finish a step within \(limit); \(run.diagnosis)"
                )
            }
            try run.advance(to: run.world.time + .milliseconds(20))
        }
    }

    private func check(_ view: Epoch?) throws(Violation) {
        guard run.core().allSatisfy({ $0.view?.epoch == view }) else {
            throw Violation(Self.stability, "view \(view ?? .zero) was replaced")
        }
    }
}
