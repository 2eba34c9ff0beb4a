import Foundation
import Glibc
import Huddle
import HuddleConsole
import MeshNet

/// Reads a program's standard output and error, passes them on, and finds the samples in the former.
struct ProgramOutput {
    private static let lineLimit: Int = 64 << 10
    private static let sampleLimit: Int = 200_000
    private static let metricLimit: Int = 32

    /// Why the samples cannot be trusted, if so.
    private(set) var problem: String?
    private var streams: [(descriptor: Int32, input: FrameBuffer, hasSamples: Bool)]
    private let emit: (Record.Event) -> Void
    private var tail: [[UInt8]] = []
    private var (forwardedBytes, sampleCount): (Int, Int) = (0, 0)
    private var metrics: Set<String> = []

    /// Takes the descriptors of standard output and standard error, and closes them at the end.
    init(_ descriptors: [Int32], emit: @escaping (Record.Event) -> Void) {
        streams = descriptors.map { ($0, FrameBuffer(), $0 == descriptors[0]) }
        self.emit = emit
    }

    /// The last lines that were not samples.
    var lastLines: [String] {
        tail.suffix(20).map { String(decoding: $0.prefix(300), as: UTF8.self) }
    }

    /// Handles what arrives within the timeout, and returns whether anything did.
    @discardableResult
    mutating func read(within timeout: Duration) -> Bool {
        let ready: [Bool] = waitReadable(streams.map(\.descriptor), within: timeout)
        for index in streams.indices.reversed() where ready[index] {
            let bytes: [UInt8] = readSome(streams[index].descriptor, limit: Self.lineLimit) ?? []
            streams[index].input.append(bytes)
            takeLines(of: index, isEnd: bytes.isEmpty)
        }
        return ready.contains(true)
    }

    /// Reads what is left; a process outside the program's group cannot prolong that.
    mutating func finish() {
        for _ in 0..<64 where !streams.isEmpty {
            guard read(within: .milliseconds(20)) else { break }
        }
        for index in streams.indices.reversed() { takeLines(of: index, isEnd: true) }
    }

    private mutating func takeLines(of index: Int, isEnd: Bool) {
        var lines: [[UInt8]] = []
        while let line = streams[index].input.popLine() { lines.append(line) }
        let rest: Int = streams[index].input.count
        if rest > Self.lineLimit || isEnd && rest > 0, let line = streams[index].input.pop(rest) {
            lines.append(line)
        }
        var block: [UInt8] = []
        for line in lines {
            if !streams[index].hasSamples || !takeSample(line) { tail.append(line) }
            if forwardedBytes <= RunFiles.logLimit { block += line + [0x0a] }
        }
        tail = tail.suffix(20)
        forwardedBytes += block.count
        if !block.isEmpty { emit(.output(Data(block))) }
        if isEnd { close(streams.remove(at: index).descriptor) }
    }

    /// Returns whether the line was a valid sample.
    private mutating func takeSample(_ line: [UInt8]) -> Bool {
        guard line.first(where: { $0 != 0x20 }) == UInt8(ascii: "{"),
            case let text = String(decoding: line, as: UTF8.self), text.contains(#""metric""#)
        else { return false }
        let json: JSON? = try? JSON(parsing: line)
        // An object that only mentions the word is ordinary output; `NaN` in a sample is not JSON.
        if let json, json["metric"] == .none { return false }
        guard let name = json?["metric"]?.text,
            let metric = Metric.named("program.\(name.lowercased())"),
            let value = json?["value"]?.double, abs(value) < 1e15
        else {
            problem =
                problem
                ?? "invalid sample \(text.prefix(100)); 'metric' has up to 64 letters, digits and underscores, and 'value' is a number below 1e15"
            return false
        }
        sampleCount += 1
        guard sampleCount <= Self.sampleLimit,
            metrics.count < Self.metricLimit || metrics.contains(metric.name)
        else {
            problem =
                problem ?? "more than \(Self.sampleLimit) samples or \(Self.metricLimit) metrics"
            return true
        }
        metrics.insert(metric.name)
        emit(.sample(metric: metric.name, value: value))
        return true
    }
}
