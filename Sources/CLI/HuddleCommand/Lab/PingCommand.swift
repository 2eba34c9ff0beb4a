import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleMeasurement
import MeshFaults
import MeshWire

/// `huddle ping`: round-trip times and loss on one lane.
enum PingCommand {
    private struct Summary: Encodable {
        let sent: Int
        let received: Int
        /// The probes that either node dropped before they reached the link; they are not loss.
        let dropped: Int
        let lossPercent: Double
        @Nullable var jitterMilliseconds: Double?
        let rttMilliseconds: Percentiles?

        init(_ samples: [ProbeSample]) {
            let times: [Double] = samples.sorted { $0.sequence < $1.sequence }
                .compactMap(\.rttMilliseconds)
            (sent, received) = (samples.count, times.count)
            dropped = samples.compactMap(\.droppedSoFar).max() ?? 0
            lossPercent = 100 * Double(sent - dropped - received) / Double(max(sent - dropped, 1))
            rttMilliseconds = Percentiles(times)
            let change: Double = zip(times, times.dropFirst()).reduce(0) { $0 + abs($1.1 - $1.0) }
            jitterMilliseconds = times.count > 1 ? change / Double(times.count - 1) : nil
        }

        var text: String {
            var lines: [String] = [
                "", "\(sent) sent, \(received) received, \(decimals(lossPercent, 1)) % lost",
            ]
            if dropped > 0 {
                lines.append(
                    "\(dropped) dropped by a sender's congestion control and not counted as lost; "
                        + "try a longer --interval"
                )
            }
            if let rttMilliseconds { lines.append("round trip \(rttMilliseconds.text)") }
            if let jitterMilliseconds {
                lines.append("jitter \(decimals(jitterMilliseconds, 2)) ms")
            }
            return lines.joined(separator: "\n")
        }
    }

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let measurement: Measurement = try Measurement(invocation)
        var plan: ProbePlan = ProbePlan(peer: invocation.operands[0])
        plan.count = try invocation.number("--count", in: ProbePlan.counts) ?? 10
        plan.intervalMilliseconds = try invocation.duration("--interval")?.milliseconds ?? 200
        plan.size = try size(invocation) ?? plan.size
        plan.lane = try invocation.choice("--lane", ProbePlan.Lane.init) ?? .reliable
        var samples: [ProbeSample] = []
        let interruption: Int32? = try measurement.run(plan) { sample in
            if samples.isEmpty, measurement.format == .csv {
                Terminal.print("sequence,seconds,rtt_ms")
            }
            samples.append(sample)
            let time: String? = sample.rttMilliseconds.map { decimals($0, 3) }
            let outcome: String = time.map { "\(plan.size) bytes, \($0) ms" } ?? "no reply"
            measurement.print(
                sample,
                text: "\(plan.peer.printable) #\(sample.sequence): \(outcome)",
                csv: ["\(sample.sequence)", decimals(sample.seconds, 6), time ?? ""]
            )
        }
        let summary: Summary = Summary(samples)
        measurement.print(summary, text: summary.text)
        return interruption ?? (summary.received > 0 ? ExitCode.success : ExitCode.unreachable)
    }

    private static func size(_ invocation: Invocation) throws(Failure) -> Int? {
        guard let text = invocation.value("--size") else { return nil }
        guard let size = try? FaultUnits.size(text, ""),
            ProbePlan.sizes.contains(size)
        else {
            throw .usage(
                "--size takes \(ProbePlan.sizes.lowerBound) to \(ProbePlan.sizes.upperBound) bytes",
                command: "ping"
            )
        }
        return size
    }
}
