import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleMeasurement

/// `huddle perf`: goodput of the reliable lane, and latency under that load.
enum PerfCommand {
    /// The figures between two probes.
    private struct Interval: Encodable {
        let startSeconds: Double
        let endSeconds: Double
        let bytes: UInt64
        let goodputBitsPerSecond: Double
        let retransmittedBytes: UInt64
        let rttMilliseconds: Percentiles?

        /// Returns `nil` unless at least two of the samples were answered.
        init?(_ samples: ArraySlice<ProbeSample>) {
            let answered: [ProbeSample] = samples.filter { $0.progress != nil }
            guard let first = answered.first?.progress, let last = answered.last?.progress,
                last.seconds > first.seconds
            else { return nil }
            (startSeconds, endSeconds) = (answered[0].seconds, answered[answered.count - 1].seconds)
            // A peer that restarts begins counting again.
            bytes = last.bytes - min(first.bytes, last.bytes)
            retransmittedBytes =
                last.retransmittedBytes - min(first.retransmittedBytes, last.retransmittedBytes)
            goodputBitsPerSecond = (8 * Double(bytes) / (last.seconds - first.seconds)).rounded()
            rttMilliseconds = Percentiles(answered.dropFirst().compactMap(\.rttMilliseconds))
        }

        var text: String {
            "\(decimals(startSeconds, 0))-\(decimals(endSeconds, 0)) s".leading(9)
                + "\(significant(goodputBitsPerSecond / 1e6)) Mbit/s".leading(15)
                + "\(significant(Double(retransmittedBytes) / 1000)) kB".leading(15)
                + "\(decimals(rttMilliseconds?.p50 ?? 0, 1)) ms".leading(12)
        }

        var csv: [String] {
            [
                decimals(startSeconds, 1), decimals(endSeconds, 1), "\(bytes)",
                decimals(goodputBitsPerSecond, 0), "\(retransmittedBytes)",
                decimals(rttMilliseconds?.p50 ?? 0, 3), decimals(rttMilliseconds?.max ?? 0, 3),
            ]
        }
    }

    private static let probesPerSecond: Int = 10
    private static let headings: [Measurement.Format: String] = [
        .text: " interval        goodput  retransmitted     rtt p50",
        .csv: "start_s,end_s,bytes,goodput_bit_s,retransmitted_bytes,rtt_p50_ms,rtt_max_ms",
    ]

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let measurement: Measurement = try Measurement(invocation)
        var plan: ProbePlan = ProbePlan(peer: invocation.operands[0])
        plan.count =
            try (invocation.number("--seconds", in: 1...86_400) ?? 10) * probesPerSecond + 1
        plan.intervalMilliseconds = 1000 / Double(probesPerSecond)
        plan.load = invocation.has("--reverse") ? .receive : .send
        BuildNotice.warnIfUnoptimized()
        var samples: [ProbeSample] = []
        var boundary: Int = 0
        let interruption: Int32? = try measurement.run(plan) { sample in
            if samples.isEmpty { headings[measurement.format].map(Terminal.print) }
            samples.append(sample)
            guard sample.sequence % probesPerSecond == 0, sample.progress != nil,
                let interval = Interval(samples[boundary...])
            else { return }
            boundary = samples.count - 1
            measurement.print(interval, text: interval.text, csv: interval.csv)
        }
        let lost: Int = samples.count { $0.progress == nil }
        if let total = Interval(samples[...]) {
            let latency: String = "round trip under load: \(total.rttMilliseconds?.text ?? "-")"
            measurement.print(total, text: "\n\(total.text)\n\(latency)")
        }
        guard lost == 0 else {
            throw Failure(
                "noAnswer",
                "\(lost) of \(samples.count) probes got no reply, so the figures are incomplete",
                hint: "run 'huddle peers' to check the link",
                exit: ExitCode.unreachable
            )
        }
        return interruption ?? ExitCode.success
    }
}
