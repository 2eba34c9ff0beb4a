import Foundation
import Huddle
import HuddleConsole
import HuddleText
import Synchronization

/// Gives a film's subtitles as a JSON array of ``SubtitleCue``.
///
/// Its methods block the connection's thread, and run one helper at a time.
final class SubtitleReader: Sendable {
    /// An embedded track is read in parts of this many seconds, because it is spread over the whole film.
    static let partSeconds: Int = 30
    /// A part also has the lines that began this many seconds before it.
    private static let overlap: Int = 10
    private static let cacheBytes: Int = 32 << 20
    /// The text formats that refer to no other file.
    private static let formats: String =
        "aqtitle,ass,jacosub,lrc,microdvd,mpl2,mpsub,pjs,realtext,sami,srt,stl,subviewer,subviewer1,vplayer,webvtt"
    /// Like mpv, this reads every format through ffmpeg's conversion to ASS.
    private static let output: String = "-flush_packets 1 -ignore_readorder 1 -f ass pipe:1"

    private let cache: Mutex<[(key: String, text: [UInt8])]> = Mutex([])

    /// Reads a subtitle file in any common format and character set; some count frames at the film's rate.
    func file(_ stream: ContentStream, frameRate: String?) throws -> [UInt8] {
        try cached("\(stream.attachment.id)") {
            let text: [UInt8] = Array(Charset.decode(try Self.contents(of: stream)).utf8)
            // ffmpeg refuses this option for the other formats.
            if let frameRate,
                let cues = try? Self.convert(text, as: "microdvd -subfps \(frameRate)")
            {
                return cues
            }
            do { return try Self.convert(text, as: Self.formats) } catch {
                // ffmpeg does not recognize SubRip that has a title or lacks its counters.
                let cues: [SubtitleCue] = try Self.convert(text, as: "srt -f srt")
                if cues.isEmpty { throw error }
                return cues
            }
        }
    }

    private static func convert(_ text: [UInt8], as formats: String) throws -> [SubtitleCue] {
        let options: String =
            "-v quiet -protocol_whitelist pipe -format_whitelist \(formats) -i pipe:0 \(output)"
        let words: [String] = options.split(separator: " ").map(String.init)
        guard let tool = try? Tool("ffmpeg", words, input: text) else {
            throw HTTPError(501, "the host needs ffmpeg to show subtitles")
        }
        return try tool.readAll().split(separator: 0x0a).compactMap(SubtitleCue.init(event:))
    }

    /// Reads one part of an embedded track, with the film's own timestamps.
    func part(_ number: Int, of track: Int, url: String, probe: FilmProbe) throws -> [UInt8] {
        try cached("\(track)/\(number)") {
            let start: Double = Double(number * Self.partSeconds - Self.overlap)
            let end: Double = probe.origin + Double((number + 1) * Self.partSeconds + 2)
            // ffmpeg would read on to the next line, which may be an hour away. So it also lists the
            // packets of another track, which show how far it has come.
            let clock: Int = (probe.preferredAudio ?? probe.video)?.index ?? track
            let options: String =
                "-map 0:\(track) \(Self.output) "
                + "-map 0:\(clock) -c copy -flush_packets 1 -f framecrc pipe:1"
            let tool: Tool = try Tool(
                "ffmpeg",
                url: url,
                inputOptions: probe.seekOptions(to: start),
                options.split(separator: " ").map(String.init)
            )
            var sorter: LineSorter = LineSorter()
            _ = try tool.readAll { sorter.take($0) > end }
            return sorter.cues
        }
    }

    /// Separates subtitles from the packet list of ffmpeg's `framecrc` format.
    private struct LineSorter {
        private(set) var cues: [SubtitleCue] = []
        private var rest: [UInt8] = []
        private var tick: Double = 0
        private var time: Double = -.infinity

        /// Returns the time of the latest packet.
        mutating func take(_ bytes: [UInt8]) -> Double {
            let lines: [ArraySlice<UInt8>] = (rest + bytes)
                .split(separator: 0x0a, omittingEmptySubsequences: false)
            rest = Array(lines.last ?? [])
            for line in lines.dropLast() {
                let fields: [Double?] = line.split { ", /".utf8.contains($0) }.prefix(4).map {
                    Double(String(decoding: $0, as: UTF8.self))
                }
                if line.starts(with: "#tb 0:".utf8), fields.count == 4 {
                    tick = (fields[2] ?? 0) / (fields[3] ?? 1)
                } else if line.starts(with: "0, ".utf8), fields.count == 4, let ticks = fields[1] {
                    time = ticks * tick
                } else if let cue = SubtitleCue(event: line) {
                    cues.append(cue)
                }
            }
            return time
        }
    }

    private func cached(_ key: String, _ make: () throws -> [SubtitleCue]) throws -> [UInt8] {
        try cache.withLock { cache in
            if let known = cache.first(where: { $0.key == key }) { return known.text }
            let text: [UInt8] = Array(try JSONEncoder().encode(make()))
            cache = cache.suffix(63) + [(key, text)]
            while cache.reduce(0, { $0 + $1.text.count }) > Self.cacheBytes { cache.removeFirst() }
            return text
        }
    }

    private static func contents(of stream: ContentStream) throws -> [UInt8] {
        var (bytes, waits): ([UInt8], Int) = ([], 0)
        while bytes.count < stream.attachment.size {
            if let more = try stream.read(at: UInt64(bytes.count)) {
                bytes += more
                continue
            }
            waits += 1
            guard waits < 3000 else { throw HTTPError(503, "the subtitles do not arrive") }
            _ = waitReadable([], within: .milliseconds(10))
        }
        return bytes
    }
}
