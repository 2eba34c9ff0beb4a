import Huddle
package import HuddleConsole

/// Runs a benchmark by name; an option left `nil` takes that benchmark's default.
package struct Benchmark {
    package static let names: [String] = [
        "failover", "coding", "activities", "bulk", "messages", "fast", "ping", "thin", "lossy",
        "grid", "handshake", "memory", "fanout", "tcp", "soak", "playback", "swarm", "machine",
    ]

    package var isJSON: Bool = false
    package var keepsFolder: Bool = false
    package var isOfJournal: Bool = false
    package var isLeaderSilent: Bool = false
    package var seconds: Int?
    package var megabitsPerSecond: Int?
    package var nodes: [Int]?
    package var trials: Int?
    package var lossPercent: Int = 0

    package init() {}

    /// Prints the results and returns the exit code.
    @MainActor
    package func run(_ name: String) async throws(Failure) -> Int32 {
        switch name {
        case "grid": GridBench(isJSON: isJSON).run()
        case "thin": LinkBench.thin(asJSON: isJSON)
        case "bulk", "lossy", "messages", "fast", "ping":
            try await TransportBench(isJSON: isJSON, duration: .seconds(seconds ?? 3)).run(name)
        case "handshake", "memory", "fanout":
            try EndpointBench(isJSON: isJSON, duration: .seconds(seconds ?? 3)).run(name)
        case "tcp":
            try await TCPBench(
                isJSON: isJSON,
                rates: megabitsPerSecond.map { [$0 * 1_000_000] } ?? [100_000_000, 10_000_000],
                duration: .seconds(seconds ?? 20)
            ).run()
        case "swarm":
            try SwarmBench(isJSON: isJSON, bitsPerSecond: (megabitsPerSecond ?? 100) * 1_000_000)
                .run()
        case "soak": try SoakBench(isJSON: isJSON, duration: .seconds(seconds ?? 600)).run()
        case "playback":
            try PlaybackBench(
                isJSON: isJSON,
                keepsFolder: keepsFolder,
                viewerCount: nodes?.first ?? 3,
                trials: trials ?? 10,
                duration: .seconds(seconds ?? 20)
            ).run()
        case "machine": try await MachineBench(isJSON: isJSON).run()
        case "coding": try CodingBench(isJSON: isJSON).run()
        case "activities": try await ActivitiesBench(isJSON: isJSON, isOfJournal: isOfJournal).run()
        default:
            try FailoverBench(
                sizes: nodes ?? [3, 5, 16],
                trials: trials ?? 20,
                percent: lossPercent,
                isLeaderSilent: isLeaderSilent,
                isJSON: isJSON,
                keepsFolder: keepsFolder
            ).run()
        }
    }
}
