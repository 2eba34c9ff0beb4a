import Huddle
import HuddleBench
import HuddleConsole
import MeshWire

/// `huddle bench`: what this machine does, beside what else could be expected of it.
enum BenchCommand {
    /// What can be measured.
    static let verbs: [String] = Benchmark.names

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard let verb = invocation.operands.first, verbs.contains(verb) else {
            throw .usage("bench needs one of: \(verbs.joined(separator: ", "))", command: "bench")
        }
        guard verb == "activities" || !invocation.has("--journal") else {
            throw .usage("--journal applies only to activities, not to \(verb)", command: "bench")
        }
        for option in ["--nodes", "--trials", "--loss", "--keep"]
        where invocation.has(option) && verb != "failover"
            && !(verb == "playback" && option != "--loss")
        {
            guard verb != "coding", verb != "activities" else {
                throw .usage(
                    "\(option) does not apply to \(verb); use it with failover",
                    command: "bench"
                )
            }
            let owners =
                option != "--loss" ? "failover and playback" : "failover"
            throw .usage("\(option) applies only to \(owners), not to \(verb)", command: "bench")
        }
        let isTimed = ["bulk", "lossy", "messages", "fast", "fanout", "tcp", "soak", "playback"]
            .contains(verb)
        guard isTimed || !invocation.has("--seconds") else {
            throw .usage(
                "--seconds applies only to bulk, lossy, messages, fast, fanout, tcp, soak and "
                    + "playback, not to \(verb)",
                command: "bench"
            )
        }
        guard verb == "tcp" || verb == "swarm" || !invocation.has("--rate") else {
            throw .usage("--rate applies only to tcp and swarm, not to \(verb)", command: "bench")
        }
        guard verb == "failover" || !invocation.has("--silent") else {
            throw .usage("--silent applies only to failover, not to \(verb)", command: "bench")
        }
        var bench: Benchmark = Benchmark()
        bench.isLeaderSilent = invocation.has("--silent")
        bench.isJSON = invocation.wantsJSON
        bench.keepsFolder = invocation.has("--keep")
        bench.isOfJournal = invocation.has("--journal")
        bench.seconds = try invocation.number("--seconds", in: 1...(verb == "soak" ? 86_400 : 600))
        bench.megabitsPerSecond = try invocation.number("--rate", in: 1...1000)
        if verb == "playback" {
            bench.nodes = try invocation.number("--nodes", in: 2...5).map { [$0] }
        } else if let text = invocation.value("--nodes") {
            bench.nodes = try text.split(separator: ",").map { word throws(Failure) in
                try number(String(word), "--nodes", 2...Limits.members)
            }
        }
        bench.trials = try invocation.number(
            "--trials",
            in: 1...(verb == "playback" ? 1000 : 100_000)
        )
        if let text = invocation.value("--loss") {
            let digits = text.hasSuffix("%") ? String(text.dropLast()) : text
            bench.lossPercent = try number(digits, "--loss", 0...90)
        }
        BuildNotice.warnIfUnoptimized()
        return try await bench.run(verb)
    }

    private static func number(
        _ text: String,
        _ option: String,
        _ range: ClosedRange<Int>
    ) throws(Failure) -> Int {
        guard let number = Int(text), range.contains(number) else {
            throw .usage(
                "\(option): '\(text.printable)' is not a number from \(range.lowerBound) to "
                    + "\(range.upperBound)",
                command: "bench"
            )
        }
        return number
    }
}
