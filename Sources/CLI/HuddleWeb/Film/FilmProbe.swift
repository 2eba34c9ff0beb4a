import Foundation
import HuddleConsole

extension Tool {
    /// Formats that cannot refer to other files or URLs.
    private static let formats: String =
        "aac,ac3,aiff,asf,avi,dts,eac3,flac,flv,matroska,mov,mp3,mpeg,mpegts,ogg,truehd,wav"

    /// Starts ffmpeg or ffprobe on a member's file.
    ///
    /// It receives the URL on standard input, because other users can read its arguments.
    convenience init(
        _ program: String,
        url: String,
        inputOptions: [String] = [],
        _ options: [String]
    ) throws(Failure) {
        try self.init(
            program,
            [
                "-v", "quiet", "-protocol_whitelist", "concatf,pipe,http,tcp", "-format_whitelist",
                Self.formats,
            ] + (program == "ffmpeg" ? ["-nostdin"] : [])
                + inputOptions + ["-i", "concatf:pipe:0"] + options,
            input: Array(url.utf8)
        )
    }
}

/// What ffprobe says about a film.
struct FilmProbe: Decodable, Sendable {
    struct Track: Decodable, Sendable {
        let index: Int
        let codecType: String?
        let codecName: String?
        /// A fraction, such as 24000/1001.
        let avgFrameRate: String?
        fileprivate let tags: [String: String]?
        fileprivate let disposition: [String: Int]?

        var language: String? { tags?["language"].flatMap { $0 == "und" ? nil : $0 } }
        var isDefault: Bool { disposition?["default"] == 1 }
        var isForced: Bool { disposition?["forced"] == 1 }

        var label: String {
            let words: [String] = [language, tags?["title"], isForced ? "forced" : nil]
                .compactMap(\.self)
            return words.isEmpty
                ? "Track \(index)" : String(words.joined(separator: ", ").prefix(80))
        }
    }

    private struct Packet: Decodable {
        let streamIndex: Int?
        let ptsTime: String?
    }

    private static let textSubtitles: Set<String?> = ["ass", "mov_text", "ssa", "subrip", "webvtt"]

    private let streams: [Track]
    private let format: [String: String]
    private let packets: [Packet]?

    /// Reads the start of a film, and waits for that.
    static func read(_ url: String) throws -> FilmProbe {
        let entries: String =
            "format=format_name,start_time,duration:stream=index,codec_name,codec_type,avg_frame_rate"
            + ":stream_tags=language,title:stream_disposition=attached_pic,default,forced"
            + ":packet=stream_index,pts_time"
        let tool: Tool = try Tool(
            "ffprobe",
            url: url,
            ["-of", "json", "-read_intervals", "%+#32", "-show_entries", entries]
        )
        let decoder: JSONDecoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try decoder.decode(FilmProbe.self, from: Data(tool.readAll()))
    }

    var isMatroska: Bool { format["format_name"]?.hasPrefix("matroska") == true }
    var startTime: Double { Self.seconds(format["start_time"]) ?? 0 }
    var duration: Double { Self.seconds(format["duration"]) ?? 0 }

    /// The timestamp that mpv counts as position zero.
    var origin: Double {
        if isMatroska { return max(Self.seconds(packets?.first?.ptsTime) ?? 0, 0) }
        return format["format_name"]?.hasPrefix("mov") == true ? 0 : startTime
    }

    /// How many seconds of video precede position zero, as in a film that was cut between key frames.
    var preroll: Double {
        let times: [Double] = (packets ?? []).filter { $0.streamIndex == video?.index }
            .compactMap { Self.seconds($0.ptsTime) }
        return max(origin - (times.min() ?? origin), 0)
    }

    var video: Track? {
        streams.first { $0.codecType == "video" && $0.disposition?["attached_pic"] != 1 }
    }
    var audio: [Track] { Array(streams.filter { $0.codecType == "audio" }.prefix(64)) }
    var subtitles: [Track] {
        Array(streams.filter { Self.textSubtitles.contains($0.codecName) }.prefix(128))
    }

    /// The picture's frames per second, as a fraction.
    var frameRate: String? {
        video?.avgFrameRate.flatMap {
            $0.wholeMatch(of: /[1-9][0-9]*\/[1-9][0-9]*/) == nil ? nil : $0
        }
    }

    var preferredAudio: Track? {
        audio.first(where: \.isDefault) ?? audio.first(where: \.isForced) ?? audio.first
    }

    /// The default track, or else the forced one that fits the sound best.
    var preferredSubtitles: Track? {
        let forced: [Track] = subtitles.filter(\.isForced)
        return subtitles.first(where: \.isDefault)
            ?? forced.first { $0.language == preferredAudio?.language } ?? forced.first
    }

    /// The options that start ffmpeg at a position, and keep the film's own timestamps.
    func seekOptions(to position: Double) -> [String] {
        // A seek to the very start can skip the first key frame.
        ["-copyts"]
            + (position > 0 ? ["-ss", String(format: "%.3f", position + origin - startTime)] : [])
    }

    private static func seconds(_ text: String?) -> Double? {
        text.flatMap(Double.init).flatMap { abs($0) < 1e9 ? $0 : nil }
    }
}
