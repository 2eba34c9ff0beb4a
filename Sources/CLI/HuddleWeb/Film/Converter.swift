import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// Converts the parts of a film that browsers ask for; those at one position share a run of ffmpeg.
///
/// A run starts at the group's position, and pages read about 12 s ahead of it. The latest output
/// is kept in memory; nothing is written to disk.
///
/// Its methods block the connection's thread, which also does the reading from ffmpeg.
final class Converter: Sendable {
    private final class Run: Sendable {
        let conversion: Mutex<Conversion>

        init(_ conversion: Conversion) { self.conversion = Mutex(conversion) }
    }

    private static let runLimit: Int = 4
    /// The seconds by which encoding may fall behind playback before the host counts as too slow.
    private static let lagLimit: Double = 10

    private let url: String
    private let probe: FilmProbe
    /// The most recently used is last.
    private let runs: Mutex<[Run]> = Mutex([])
    private let lag: Mutex<Double> = Mutex(0)

    init(url: String, probe: FilmProbe) { (self.url, self.probe) = (url, probe) }

    /// Answers `start/VIDEO/AUDIO/POSITION`, and the path that a response gives as its continuation.
    ///
    /// The status is 202 if the part is not ready yet, and 204 after the end of the film.
    func response(to words: [String]) throws -> HTTPResponse {
        if words.count == 3, words[0] == "continue", let number = Int(words[2]) {
            guard let run = runs.withLock({ Self.use(in: &$0) { $0.id == words[1] } }) else {
                throw HTTPError(410, "that part is no longer cached")
            }
            return try respond(from: run, withHeader: false) { _ in number }
        }
        guard words.count == 4, words[0] == "start",
            let video = Conversion.Recipe.Video(rawValue: words[1]),
            video == .none || probe.video != nil,
            case let audio = probe.audio.first(where: { "\($0.index)" == words[2] })?.index,
            audio != nil || video != .none,
            let position = Double(words[3]), (0...1e7).contains(position)
        else { throw HTTPError(404, "the film has no such part") }
        let recipe: Conversion.Recipe = Conversion.Recipe(video: video, audio: audio)
        let run: Run = try runs.withLock { runs in
            if let run = Self.use(in: &runs, { $0.recipe == recipe && $0.covers(position) }) {
                return run
            }
            let run: Run = Run(try Conversion(recipe, at: position, of: url, probe: probe))
            runs = runs.suffix(Self.runLimit - 1) + [run]
            return run
        }
        return try respond(from: run, withHeader: true) { $0.entry(for: position) }
    }

    func stop() { runs.withLock { $0 = [] } }

    private static func use(in runs: inout [Run], _ isWanted: (Conversion) -> Bool) -> Run? {
        guard let index = runs.lastIndex(where: { $0.conversion.withLock { isWanted($0) } }) else {
            return nil
        }
        runs.append(runs.remove(at: index))
        return runs.last
    }

    private func respond(
        from run: Run,
        withHeader: Bool,
        number: (Conversion) -> Int?
    ) throws -> HTTPResponse {
        let deadline: Instant = SystemClock.now() + .milliseconds(500)
        repeat {
            var response: HTTPResponse?
            do {
                try run.conversion.withLock { conversion in
                    let part = try number(conversion).map { try conversion.read(from: $0) }
                    if let part, !part.bytes.isEmpty {
                        let bytes: [UInt8] = (withHeader ? conversion.header : []) + part.bytes
                        response = HTTPResponse(200, type: "video/mp4", bytes: bytes)
                        response?.headers["Huddle-Next"] = "continue/\(conversion.id)/\(part.next)"
                        response?.headers["Huddle-Position"] = "\(part.position)"
                    } else if conversion.isFinished {
                        response = HTTPResponse(204, text: "")
                    } else {
                        try advance(&conversion)
                    }
                }
            } catch let error where (error as? HTTPError)?.status != 410 {
                runs.withLock { $0.removeAll { $0 === run } }
                throw error
            }
            if let response { return response }
        } while SystemClock.now() < deadline
        return HTTPResponse(202, text: "")
    }

    private func advance(_ conversion: inout Conversion) throws {
        let (began, end): (Instant, Double) = (SystemClock.now(), conversion.end)
        try conversion.advance()
        guard conversion.recipe.video == .encode else { return }
        let loss: Double = (SystemClock.now() - began) / .seconds(1) - max(conversion.end - end, 0)
        try lag.withLock { lag in
            lag = max(lag + loss, -Self.lagLimit)
            guard lag > Self.lagLimit else { return }
            lag = 0
            throw HTTPError(507, "the host is too slow to convert the picture")
        }
    }
}
