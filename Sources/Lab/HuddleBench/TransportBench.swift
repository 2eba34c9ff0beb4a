import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshNet
import MeshTransport
import MeshWire

/// `huddle bench bulk`, `lossy`, `messages`, `fast`, `ping`: the lanes between two nodes on loopback, by the public interface.
///
/// Each figure stands beside what the machine's own UDP does in the same run (`20-transport.md` §9).
struct TransportBench {
    let isJSON: Bool
    let duration: Duration

    private static let rounds = 5000
    private static let messageBytes = 64
    private static let bulkBytes = 64 << 10
    private static let bulkBatch = 16
    /// Datagrams of a pair on loopback, once it has found that they fit, and on Ethernet under IPv6.
    private static let (loopbackBytes, ethernetBytes) = (65_488, 1452)

    func run(_ verb: String) async throws(Failure) -> Int32 {
        do {
            switch verb {
            case "bulk":
                let best: Suite = Sodium.hasHardwareAES ? .aes256GCM : .chacha20Poly1305
                try await bulk("", best, Self.loopbackBytes, goal: 1500)
                try await bulk(", Ethernet's size", best, Self.ethernetBytes, goal: 1150)
                if Sodium.hasAEGIS { try await bulkWithAEGIS() }
                try await bulk(", ChaCha20", .chacha20Poly1305, Self.loopbackBytes, goal: 550)
            case "lossy":
                _ = LinkBench.lossy(asJSON: isJSON)
                try await lossy()
            case "messages":
                try await withPair(measure: messages)
                try EndpointBench(isJSON: isJSON, duration: duration).messages(on: .reliable)
            case "fast":
                try await withPair(measure: fast)
                try EndpointBench(isJSON: isJSON, duration: duration).messages(on: .fast)
            default: try await ping()
            }
        } catch {
            throw Failure("failed", "the benchmark did not complete: \(error)")
        }
        return ExitCode.success
    }

    private func withPair(
        adapting adapt: (inout NodeConfiguration) -> Void = { _ in },
        measure: (BenchPair) async throws -> Void
    ) async throws {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("huddle-bench-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(at: folder) }
        let pair = try await BenchPair(in: folder.path, adapting: adapt)
        try await measure(pair)
        await pair.stop()
    }

    /// Measures bulk throughput with AEGIS-256 at Ethernet's size, against the AES-GCM pipe.
    private func bulkWithAEGIS() async throws {
        let pipe: Double = try WireLimits.pipe(
            datagramBytes: Self.ethernetBytes,
            sealedWith: .aes256GCM,
            for: duration / 2
        )
        try await withPair {
            $0.adapt = { $0.endpoint.transport.datagramBytes = Self.ethernetBytes }
        } measure: {
            let (rate, cost) = try await bulkRate($0)
            BenchRow(
                name: "bulk, one channel, 64 KiB messages, Ethernet's size, AEGIS-256",
                figure: rate,
                unit: "MB/s",
                limit: BenchRow.Limit(name: "the AES-GCM pipe", figure: pipe),
                goal: "≥ 1.2×"
            ).show(asJSON: isJSON)
            BenchRow(
                name: "processor time, both ends, Ethernet's size, AEGIS-256",
                figure: cost,
                unit: "s/GB",
                digits: 2
            ).show(asJSON: isJSON)
        }
    }

    /// Megabytes a second of one reliable channel, and what they cost.
    private func bulk(_ how: String, _ suite: Suite, _ datagramBytes: Int, goal: Int) async throws {
        let raw = try WireLimits.pipe(datagramBytes: datagramBytes, for: duration / 4)
        let sealed = try WireLimits.pipe(
            datagramBytes: datagramBytes,
            sealedWith: suite,
            for: duration / 2
        )
        BenchRow(
            name: "sealed pipe between two threads\(how)",
            figure: sealed,
            unit: "MB/s",
            limit: BenchRow.Limit(name: "the pipe not sealed", figure: raw)
        ).show(asJSON: isJSON)
        try await withPair {
            $0.adapt = {
                $0.endpoint.prefersChaCha = suite == .chacha20Poly1305
                $0.endpoint.offersAEGIS = false
                $0.endpoint.transport.datagramBytes = datagramBytes
            }
        } measure: {
            let (rate, cost) = try await bulkRate($0)
            BenchRow(
                name: "bulk, one channel, 64 KiB messages\(how)",
                figure: rate,
                unit: "MB/s",
                limit: BenchRow.Limit(name: "the sealed pipe", figure: sealed),
                goal: "≥ 0.8× and \(goal) MB/s"
            ).show(asJSON: isJSON)
            BenchRow(
                name: "processor time, both ends\(how)",
                figure: cost,
                unit: "s/GB",
                goal: suite == .aes256GCM ? "≤ 1.9" : nil,
                digits: 2
            ).show(asJSON: isJSON)
        }
    }

    /// The same between nodes that lose datagrams, with no other limit than the machine.
    private func lossy() async throws {
        for (percent, goal) in [(1, 160), (5, 140), (10, 120), (20, 90)] {
            try await withPair {
                var conditions = LinkConditions()
                conditions.loss = .independent(Double(percent) / 100)
                $0.faults = conditions
            } measure: {
                BenchRow(
                    name: "\(percent) % lost, on loopback",
                    figure: try await bulkRate($0).rate,
                    unit: "MB/s",
                    goal: "≥ \(goal) MB/s"
                ).show(asJSON: isJSON)
            }
        }
    }

    /// Megabytes a second, and seconds of the processor for a gigabyte.
    private func bulkRate(_ pair: BenchPair) async throws -> (rate: Double, cost: Double) {
        let counter = Counter()
        let messages = await pair.theirs.messages(on: "bulk")
        let reader = Task.detached {
            for await message in messages { counter.add(message.payload.count) }
        }
        defer { reader.cancel() }
        let payload = [UInt8](repeating: 7, count: Self.bulkBytes)
        // The window grows first.
        try await send(payload, on: "bulk", of: pair, for: .milliseconds(500))
        let (before, start, cpu) = (counter.value, SystemClock.now(), processorTime())
        try await send(payload, on: "bulk", of: pair, for: duration)
        let spent = (SystemClock.now() - start).milliseconds / 1000
        let megabytes = Double(counter.value - before) / 1e6
        return (megabytes / spent, (processorTime() - cpu) / (megabytes / 1000))
    }

    private func send(
        _ payload: [UInt8],
        on channel: String,
        of pair: BenchPair,
        for time: Duration
    ) async throws {
        let batch = [[UInt8]](repeating: payload, count: Self.bulkBatch)
        let start = SystemClock.now()
        while SystemClock.now() - start < time {
            try await pair.mine.send(contentsOf: batch, on: channel, confirm: .accepted)
        }
    }

    /// Small reliable messages a second, one call each.
    private func messages(_ pair: BenchPair) async throws {
        let counter = Counter()
        let messages = await pair.theirs.messages(on: "small")
        let reader = Task.detached { for await _ in messages { counter.add(1) } }
        defer { reader.cancel() }
        let payload = [UInt8](repeating: 7, count: Self.messageBytes)
        func show(
            _ name: String,
            goal: String,
            _ body: @escaping @Sendable () async throws -> Void
        ) async throws {
            let (before, start, cpu) = (counter.value, SystemClock.now(), processorTime())
            while SystemClock.now() - start < duration { try await body() }
            let spent = (SystemClock.now() - start).milliseconds / 1000
            let count = Double(counter.value - before)
            BenchRow(name: name, figure: count / spent / 1000, unit: "k/s", goal: goal)
                .show(asJSON: isJSON)
            BenchRow(
                name: "\(name), processor time",
                figure: (processorTime() - cpu) / count * 1e6,
                unit: "µs, both ends"
            ).show(asJSON: isJSON)
        }
        let session = pair.mine
        try await show("64 B reliable, one call each", goal: "≥ 500 k/s") {
            try await session.send(payload, on: "small", confirm: .accepted)
        }
        let batch = [[UInt8]](repeating: payload, count: 500)
        try await show("64 B reliable, 500 a call", goal: "≥ 3000 k/s") {
            try await session.send(contentsOf: batch, on: "small", confirm: .accepted)
        }
    }

    /// Small fast messages a second, one call each.
    private func fast(_ pair: BenchPair) async throws {
        let counter = Counter()
        let messages = await pair.theirs.messages(on: "fast", mode: .unreliable)
        let reader = Task.detached { for await _ in messages { counter.add(1) } }
        defer { reader.cancel() }
        let payload = [UInt8](repeating: 7, count: Self.messageBytes)
        var sent = 0
        let start = SystemClock.now()
        while SystemClock.now() - start < duration {
            try await pair.mine.sendFast(payload, on: "fast")
            sent += 1
        }
        let spent = (SystemClock.now() - start).milliseconds / 1000
        BenchRow(
            name: "64 B fast, one call each, received",
            figure: Double(counter.value) / spent / 1000,
            unit: "k/s",
            limit: BenchRow.Limit(name: "k/s sent", figure: Double(sent) / spent / 1000)
        ).show(asJSON: isJSON)
    }

    /// The time of a reliable message there and another one back, beside plain UDP.
    private func ping() async throws {
        let echo = try WireLimits.echo(bytes: Self.messageBytes, rounds: Self.rounds)
        try await withPair { pair in
            show("", try await ping(pair, isOnNodes: false), echo)
            show(", on the nodes' threads", try await ping(pair, isOnNodes: true), echo)
        }
        try await withPair {
            $0.busyPolling = .milliseconds(1)
        } measure: {
            show(", these polling", try await ping($0, isOnNodes: true), echo)
        }
    }

    /// Microseconds of each round, sorted; asked and answered by tasks of the nodes' threads or of others.
    private func ping(_ pair: BenchPair, isOnNodes: Bool) async throws -> [Double] {
        let payload = [UInt8](repeating: 7, count: Self.messageBytes)
        let questions = await pair.theirs.messages(on: "there")
        let answers = await pair.mine.messages(on: "back")
        let (mine, theirs) = (pair.mine, pair.theirs)
        let answering = Task(executorPreference: isOnNodes ? pair.bob.executor : nil) {
            for await message in questions {
                try await theirs.send(message.payload, on: "back", confirm: .accepted)
            }
        }
        let samples = try await Task(executorPreference: isOnNodes ? pair.ada.executor : nil) {
            var answers = answers.makeAsyncIterator()
            var samples: [Double] = []
            for _ in 0..<Self.rounds {
                let start = SystemClock.now()
                try await mine.send(payload, on: "there", confirm: .accepted)
                _ = await answers.next()
                samples.append((SystemClock.now() - start).milliseconds * 1000)
            }
            return samples.sorted()
        }.value
        // Who still listened would answer what is asked next, too.
        answering.cancel()
        _ = await answering.result
        return samples
    }

    private func show(
        _ how: String,
        _ samples: [Double],
        _ echo: (median: Double, most: Double, tail: Double)
    ) {
        for (name, own, plain) in [
            ("p50", samples[samples.count / 2], echo.median),
            ("p99", samples[samples.count * 99 / 100], echo.most),
            ("p99.9", samples[samples.count * 999 / 1000], echo.tail),
        ] {
            BenchRow(
                name: "64 B there and back\(how), \(name)",
                figure: own,
                unit: "µs",
                limit: BenchRow.Limit(name: "a UDP echo that waits in poll", figure: plain),
                goal: name == "p99.9" ? nil : how.contains("polling") ? "≤ 20 µs" : "≤ 1.15×"
            ).show(asJSON: isJSON)
        }
    }
}
