import Foundation
import Huddle
import HuddleConsole
import MeshNet
import MeshWire

/// Reads a program's standard output and error, passes them on, and reports the JSON lines in the former.
struct ProgramOutput {
    private struct Stream {
        let descriptor: Int32
        let isStandardOutput: Bool
        var input: FrameBuffer = FrameBuffer()
        /// Whether the start of the current line has been taken, because it was too long.
        var isWithinLine: Bool = false
        var isOpen: Bool = true
    }

    private static let lineLimit: Int = 8 << 20
    private static let sampleLimit: Int = 200_000
    private static let metricLimit: Int = 32
    private static let historyLimit: (lines: Int, bytes: Int) = (200_000, 32 << 20)

    /// Why the samples or the history cannot be trusted, if so.
    private(set) var problem: String?
    private(set) var isReady: Bool = false
    /// Whether it has printed a line for the history.
    var hasJSON: Bool { history.lines > 0 }
    private var streams: [Stream]
    /// False for a server, whose output only goes to the log.
    private let readsJSON: Bool
    private let number: Int
    private let incarnation: Int
    private let isHistoryChecked: Bool
    private let emit: @Sendable (Record.Event) -> Void
    /// Returns the time of the run at an instant.
    private let runTime: @Sendable (Instant) -> Double
    /// When standard output was last seen empty; all that is read later was printed after that.
    private var quietAt: Instant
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
        readsJSON: Bool,
        launch: Instant,
        runTime: @escaping @Sendable (Instant) -> Double,
        emit: @escaping @Sendable (Record.Event) -> Void
    ) {
        streams = descriptors.map { Stream(descriptor: $0, isStandardOutput: $0 == descriptors[0]) }
        self.readsJSON = readsJSON
        (number, incarnation, isHistoryChecked) = (program, plan.incarnation, plan.isHistoryChecked)
        self.emit = emit
        self.runTime = runTime
        quietAt = launch
    }

    /// The streams that some process can still write to.
    var openDescriptors: [Int32] { streams.filter(\.isOpen).map(\.descriptor) }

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
        let watched: [Int32] = streams.map { $0.isOpen ? $0.descriptor : -1 }
        let ready: [Bool] = look(at: watched)
        for index in streams.indices.reversed() where ready[index] {
            let bytes: [UInt8] = readSome(streams[index].descriptor, limit: 64 << 10) ?? []
            streams[index].input.append(bytes)
            streams[index].isOpen = !bytes.isEmpty
            takeLines(of: index, takesRest: false)
        }
        if ready[0] { _ = look(at: [watched[0]]) }
        return ready.contains(true)
    }

    /// Returns which descriptors have something to read; the first is standard output.
    private mutating func look(at descriptors: [Int32]) -> [Bool] {
        let now: Instant = SystemClock.now()
        let ready: [Bool] = waitReadable(descriptors, within: .zero)
        if !ready[0] { quietAt = now }
        return ready
    }

    /// Reads what has been written until now; a process that goes on writing cannot prolong that.
    mutating func drain() {
        for _ in 0..<1024 {
            guard read() else { break }
        }
    }

    /// Reads what is left.
    ///
    /// If the program `isInterrupted`, an unfinished line is not held against it.
    mutating func finish(isInterrupted: Bool) {
        drain()
        let earlier: String? = problem
        for index in streams.indices { takeLines(of: index, takesRest: true) }
        if isInterrupted { problem = earlier }
    }

    private mutating func takeLines(of index: Int, takesRest: Bool) {
        var block: [UInt8] = []
        while let line = streams[index].input.popLine() {
            take(line, of: index, into: &block)
            streams[index].isWithinLine = false
        }
        let count: Int = streams[index].input.count
        if count > Self.lineLimit || takesRest && count > 0,
            let rest = streams[index].input.pop(count)
        {
            take(rest, of: index, into: &block)
            streams[index].isWithinLine = true
        }
        tail = tail.suffix(20)
        forwardedBytes += block.count
        if !block.isEmpty { emit(.output(Data(block))) }
    }

    private mutating func take(_ line: [UInt8], of index: Int, into block: inout [UInt8]) {
        if forwardedBytes <= RunFiles.logLimit { block += line + [0x0a] }
        let isTooLong: Bool = line.count > Self.lineLimit
        // The start of a line that is too long shows what it was meant to be.
        let meaning: ProgramLine =
            !readsJSON || streams[index].isWithinLine
            ? .text : ProgramLine(isTooLong ? Array(line.prefix(1000)) : line)
        switch (meaning, streams[index].isStandardOutput) {
        case (.sample, true): break
        case (.sample, false): refuse("a sample on standard error; print it on standard output")
        default: tail.append(Array(line.prefix(300)))
        }
        guard streams[index].isStandardOutput else { return }
        switch meaning {
        case .json where isTooLong, .brokenJSON where isTooLong:
            omit("a JSON line of more than \(Self.lineLimit >> 20) MiB")
        default: take(meaning)
        }
    }

    private mutating func take(_ line: ProgramLine) {
        switch line {
        case .text: break
        case .json(let text, let saysReady):
            addToHistory(text)
            if saysReady { isReady = true }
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
            emit(.sample(metric: metric, value: value, program: number))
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
            emit(.printed(text, program: number, incarnation: incarnation, since: runTime(quietAt)))
        } else {
            omit(
                "more than \(Self.historyLimit.lines) lines or \(Self.historyLimit.bytes >> 20) MiB of JSON"
            )
        }
    }

    /// A check must see every line; without one, a warning is enough.
    private mutating func omit(_ reason: String) {
        guard !isHistoryChecked else { return refuse(reason) }
        if !exchange(&isHistoryCut, with: true) { emit(.historyCut(program: number)) }
    }

    private mutating func refuse(_ reason: String) { problem = problem ?? reason }
}
