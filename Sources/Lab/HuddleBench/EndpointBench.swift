import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshTransport
import MeshWire

/// `huddle bench handshake`, `memory`, `fanout`: ends of the transport on real sockets of loopback, driven by one thread.
struct EndpointBench {
    let isJSON: Bool
    let duration: Duration

    private static let handshakes = 200
    private static let pairs = 256
    private static let fans = [2, 8, 32, 63]
    private static let payload = [UInt8](repeating: 7, count: 64)

    /// How long an answer of a peer on this machine may take; beyond it the measurement has failed.
    private static let patience: Duration = .seconds(10)

    func run(_ verb: String) throws(Failure) -> Int32 {
        do {
            switch verb {
            case "handshake": try handshake()
            case "memory": try memory()
            default: try fanout()
            }
        } catch {
            throw Failure("failed", "the benchmark did not complete: \(error)")
        }
        return ExitCode.success
    }

    /// From the call to dial until the first byte of the application is there: four datagrams and the keys of both.
    private func handshake() throws {
        var samples: [Double] = []
        for _ in 0..<Self.handshakes {
            var star = try Star(peers: 1)
            let start = SystemClock.now()
            star.dial()
            try star.connect(within: Self.patience)
            star.send(Self.payload)
            try star.run(within: Self.patience) { $0.arrived == 1 }
            samples.append((SystemClock.now() - start).milliseconds)
        }
        samples.sort()
        let echo = try WireLimits.echo(bytes: 128, rounds: 2000)
        for (name, share) in [("p50", 0.5), ("p99", 0.99)] {
            BenchRow(
                name: "handshake to the first byte, \(name)",
                figure: samples[Int(Double(samples.count) * share)],
                unit: "ms",
                limit: BenchRow.Limit(name: "ms of a UDP echo", figure: echo.median / 1000),
                goal: share == 0.5 ? "≤ 0.7 ms" : nil,
                digits: 3
            ).show(asJSON: isJSON)
        }
    }

    /// What an end of a connection holds on the heap, idle and with a message on its way.
    private func memory() throws {
        ProcessMemory.mapPieces(above: 128 << 10)
        // What the process makes once is made before.
        let first = try Star(peers: 1, connectingWithin: Self.patience)
        defer { withExtendedLifetime(first) {} }
        var stars: [Star] = []
        for _ in 0..<Self.pairs { stars.append(try Star(peers: 1)) }
        let before = ProcessMemory.heapBytes
        for index in stars.indices {
            stars[index].dial()
            try stars[index].connect(within: Self.patience)
        }
        let ends = Double(2 * Self.pairs)
        let idle = Double(ProcessMemory.heapBytes - before) / ends
        BenchRow(
            name: "memory of an end of a connection, idle",
            figure: idle / 1024,
            unit: "KiB",
            goal: "≤ 16 KiB"
        ).show(asJSON: isJSON)
        // A channel's first window, each message with bytes of its own.
        let (count, bytes) = (16, 16 << 10)
        let rest = ProcessMemory.heapBytes
        for star in stars {
            for _ in 0..<count { star.send([UInt8](repeating: 7, count: bytes)) }
        }
        BenchRow(
            name: "memory of a sender, more with a window on its way",
            figure: Double(ProcessMemory.heapBytes - rest) / Double(Self.pairs) / 1024,
            unit: "KiB",
            limit: BenchRow.Limit(name: "KiB of the window", figure: Double(count * bytes >> 10)),
            goal: "≤ 1.1×"
        ).show(asJSON: isJSON)
        withExtendedLifetime(stars) {}
    }

    /// Small messages a second with nothing above the transport, each in a frame of its own.
    func messages(on lane: Lane) throws {
        var star = try Star(peers: 1, connectingWithin: Self.patience)
        let (start, turn) = (SystemClock.now(), 200)
        while SystemClock.now() - start < duration {
            let (wanted, end) = (star.arrived + turn, SystemClock.now() + .milliseconds(50))
            star.send(Self.payload, times: turn, lane: lane)
            // Fast ones may never come.
            try star.run(within: Self.patience) { $0.arrived >= wanted || SystemClock.now() > end }
        }
        BenchRow(
            name: "64 B \(lane), transport alone, both ends on one thread",
            figure: Double(star.arrived) / (SystemClock.now() - start).milliseconds,
            unit: "k/s",
            goal: lane == .reliable ? "≥ 5000 k/s" : "≥ 4000 k/s"
        ).show(asJSON: isJSON)
    }

    /// The same message to each of several peers, again and again.
    private func fanout() throws {
        let limit = try WireLimits.pipe(datagramBytes: 1200, for: duration / 2)
        for peers in Self.fans {
            var star = try Star(peers: peers, connectingWithin: Self.patience)
            let (start, before, cpu) = (SystemClock.now(), star.arrived, processorTime())
            let end = start + duration
            while SystemClock.now() < end {
                let wanted = star.arrived + peers * 16
                star.send(Self.payload, times: 16)
                try star.run(within: Self.patience) { $0.arrived >= wanted }
            }
            let seconds = (SystemClock.now() - start).milliseconds / 1000
            let count = Double(star.arrived - before)
            BenchRow(
                name: "64 B to each of \(peers), 16 a turn",
                figure: count / seconds / 1000,
                unit: "k/s",
                limit: BenchRow.Limit(
                    name: "k datagrams of 1,200 B/s between two threads, not sealed",
                    figure: limit * 1000 / 1200
                )
            ).show(asJSON: isJSON)
            BenchRow(
                name: "64 B to each of \(peers), processor time",
                figure: (processorTime() - cpu) / count * 1e6,
                unit: "µs, both ends",
                digits: 2
            ).show(asJSON: isJSON)
        }
    }
}
