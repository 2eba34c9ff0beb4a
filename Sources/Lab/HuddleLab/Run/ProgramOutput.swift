import Foundation
import Huddle
import HuddleConsole
import MeshNet

/// Reads a program's standard output and error, passes them on, and reports the JSON lines in the former.
struct ProgramOutput {
    private static let lineLimit: Int = 64 << 10
    private static let sampleLimit: Int = 200_000
    private static let metricLimit: Int = 32
    private static let historyLimit: (lines: Int, bytes: Int) = (200_000, 32 << 20)

    /// Why the samples or the history cannot be trusted, if so.
    private(set) var problem: String?
    private(set) var isReady: Bool = false
    private var streams: [(descriptor: Int32, input: FrameBuffer, isStandardOutput: Bool)]
    private let number: Int
    private let incarnation: Int
    private let isHistoryChecked: Bool
    private let emit: @Sendable (Record.Event) -> Void
    private var tail: [[UInt8]] = []
    private var (forwardedBytes, sampleCount): (Int, Int) = (0, 0)
    private var history: (lines: Int, bytes: Int) = (0, 0)
    private var isHistoryCut: Bool = false
    private var metrics: Set<String> = []

    /// Takes the descriptors of standard output and standard error; the caller closes them.
    init(
        _ descriptors: [Int32],
        program: Int,
        of plan: AgentPlan,
        emit: @escaping @Sendable (Record.Event) -> Void
    ) {
        streams = descriptors.map { ($0, FrameBuffer(), $0 == descriptors[0]) }
        (number, incarnation, isHistoryChecked) = (program, plan.incarnation, plan.isHistoryChecked)
        self.emit = emit
    }

    /// The streams that some process can still write to.
    var openDescriptors: [Int32] { streams.map(\.descriptor) }

    /// The last lines that were not samples, also those that have no newline yet.
    var lastLines: [String] {
        let unfinished: [[UInt8]] = streams.map { $0.input.peek(upTo: 300) }.filter { !$0.isEmpty }
        return (tail + unfinished).suffix(20).map {
            String(decoding: $0.prefix(300), as: UTF8.self)
        }
    }

    /// Handles what has arrived, and returns whether anything had.
    @discardableResult
    mutating func read() -> Bool {
        let ready: [Bool] = waitReadable(openDescriptors, within: .zero)
        for index in streams.indices.reversed() where ready[index] {
            let bytes: [UInt8] = readSome(streams[index].descriptor, limit: Self.lineLimit) ?? []
            streams[index].input.append(bytes)
            takeLines(of: index, takesRest: bytes.isEmpty)
            if bytes.isEmpty { streams.remove(at: index) }
        }
        return ready.contains(true)
    }

    /// Reads what is left; a process outside the program's group cannot prolong that.
    ///
    /// If the program `isInterrupted`, an unfinished line is not held against it.
    mutating func finish(isInterrupted: Bool) {
        for _ in 0..<64 {
            guard read() else { break }
        }
        let earlier: String? = problem
        for index in streams.indices { takeLines(of: index, takesRest: true) }
        if isInterrupted { problem = earlier }
    }

    private mutating func takeLines(of index: Int, takesRest: Bool) {
        var lines: [[UInt8]] = []
        while let line = streams[index].input.popLine() { lines.append(line) }
        let rest: Int = streams[index].input.count
        if rest > Self.lineLimit || takesRest && rest > 0, let line = streams[index].input.pop(rest)
        {
            lines.append(line)
        }
        var block: [UInt8] = []
        for line in lines {
            let meaning: ProgramLine = ProgramLine(line)
            switch (meaning, streams[index].isStandardOutput) {
            case (.sample, true): break
            case (.sample, false): refuse("a sample on standard error; print it on standard output")
            default: tail.append(line)
            }
            if streams[index].isStandardOutput { take(meaning) }
            if forwardedBytes <= RunFiles.logLimit { block += line + [0x0a] }
        }
        tail = tail.suffix(20)
        forwardedBytes += block.count
        if !block.isEmpty { emit(.output(Data(block))) }
    }

    private mutating func take(_ line: ProgramLine) {
        switch line {
        case .text: break
        case .json(let text, let saysReady):
            addToHistory(text)
            if saysReady, !exchange(&isReady, with: true) { emit(.programReady(number)) }
        case .sample(let text, let metric, let value):
            addToHistory(text)
            sampleCount += 1
            guard sampleCount <= Self.sampleLimit,
                metrics.count < Self.metricLimit || metrics.contains(metric)
            else {
                return refuse(
                    "more than \(Self.sampleLimit) samples or \(Self.metricLimit) metrics"
                )
            }
            metrics.insert(metric)
            emit(.sample(metric: metric, value: value))
        case .brokenJSON(let text):
            guard isHistoryChecked else { return }
            refuse("invalid JSON line \(text.prefix(100)); print other text on standard error")
        case .brokenSample(let text):
            refuse(
                "invalid sample \(text.prefix(100)); it must be one JSON object alone on its line, whose 'metric' has up to 64 letters, digits and underscores, and whose 'value' is a number below 1e15"
            )
        }
    }

    private mutating func addToHistory(_ text: String) {
        history = (history.lines + 1, history.bytes + text.utf8.count)
        if history.lines <= Self.historyLimit.lines, history.bytes <= Self.historyLimit.bytes {
            emit(.printed(text, incarnation: incarnation))
        } else if isHistoryChecked {
            refuse(
                "more than \(Self.historyLimit.lines) lines or \(Self.historyLimit.bytes >> 20) MiB of JSON"
            )
        } else if !exchange(&isHistoryCut, with: true) {
            emit(.historyCut(program: number))
        }
    }

    private mutating func refuse(_ reason: String) { problem = problem ?? reason }
}
