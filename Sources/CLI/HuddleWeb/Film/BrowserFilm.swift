import Huddle
import HuddleClient
import HuddleConsole
import Synchronization

/// A shared film in the forms that browsers can play: as it is, converted, and its subtitles.
final class BrowserFilm: Sendable {
    private enum Analysis {
        case running
        case done(FilmProbe, Converter)
        case notMedia
        /// The host has no ffprobe.
        case unavailable
    }

    let id: String = randomToken()
    private let streams: [ContentStream]
    private let url: String
    private let subtitles: SubtitleReader = SubtitleReader()
    /// Limits the searches for gaps to one at a time.
    private let gapSearch: Mutex<Void> = Mutex(())
    private let analysis: Mutex<Analysis> = Mutex(.running)

    /// `streams` are the film and then its subtitle files; ffmpeg reads the film at `url`.
    init(_ streams: [ContentStream], url: String) {
        (self.streams, self.url) = (streams, url)
        onThread { [weak self] in
            var result: Analysis = .running
            while case .running = result, self != nil {
                do {
                    let probe: FilmProbe = try FilmProbe.read(url)
                    result = .done(probe, Converter(url: url, probe: probe))
                } catch let error as HTTPError where error.status == 503 {
                    // The start of the film has not arrived yet.
                } catch {
                    result = error is Failure ? .unavailable : .notMedia
                }
            }
            self?.analysis.withLock { [result] in $0 = result }
        }
    }

    /// Whether ffprobe has found that this is not media.
    var isUnplayable: Bool { analysis.withLock { if case .notMedia = $0 { true } else { false } } }

    private var analyzed: (probe: FilmProbe, converter: Converter)? {
        analysis.withLock { if case .done(let probe, let tool) = $0 { (probe, tool) } else { nil } }
    }

    /// What the page needs to know; `nil` until ffprobe has finished.
    func describe() -> JSON? {
        if case .running = analysis.withLock({ $0 }) { return nil }
        let probe: FilmProbe? = analyzed?.probe
        let files: [JSON] = streams.indices.dropFirst().map {
            ["path": "sidecar-\($0)", "label": .string(streams[$0].attachment.name)]
        }
        let tracks: [JSON] = (probe?.subtitles ?? []).map {
            [
                "path": "track-\($0.index)", "label": .string($0.label),
                "partSeconds": .count(SubtitleReader.partSeconds),
            ]
        }
        let audio: [JSON] = (probe?.audio ?? []).map {
            [
                "index": .count($0.index), "label": .string($0.label),
                "codec": .string($0.codecName ?? ""),
            ]
        }
        let shown: String? =
            files.isEmpty ? probe?.preferredSubtitles.map { "track-\($0.index)" } : "sidecar-1"
        return .record([
            "id": .string(id), "video": probe?.video.map { .string($0.codecName ?? "unknown") },
            "audio": .array(audio),
            "preferredAudio": probe?.preferredAudio.map { .count($0.index) },
            "subtitles": .array(files + tracks), "preferredSubtitles": .string(shown ?? ""),
            "origin": .number(probe?.origin ?? 0), "preroll": .number(probe?.preroll ?? 0),
            "padding": .number(Conversion.timestampPadding),
            "duration": .number(probe?.duration ?? 0),
        ])
    }

    /// Returns a resource of the film; this may wait for ffmpeg.
    func response(to request: HTTPRequest, path: String) throws -> HTTPResponse {
        let words: [String] = path.split(separator: "/").map(String.init)
        if path == "original" {
            let isMatroska: Bool = analyzed?.probe.isMatroska == true
            return streams[0].response(to: request, type: isMatroska ? "video/webm" : "video/mp4")
        }
        if let index = streams.indices.dropFirst().first(where: { path == "sidecar-\($0)" }) {
            let text: [UInt8] = try subtitles.file(
                streams[index],
                frameRate: analyzed?.probe.frameRate
            )
            return HTTPResponse(200, type: "application/json", bytes: text)
        }
        guard let (probe, converter) = analyzed else {
            throw isUnplayable
                ? HTTPError(422, "it is in no known format")
                : HTTPError(501, "the host needs ffmpeg 5.1 or later to convert it")
        }
        if words.count == 3, words[0] == "gap", let video = probe.video?.index,
            let audio = Int(words[1]), let position = Double(words[2]), (0...1e7).contains(position)
        {
            let gap: TrackGap? = try gapSearch.withLock { _ in
                try TrackGap.find(at: position, video: video, audio: audio, of: url, probe: probe)
            }
            return HTTPResponse(json: gap.map { JSON(encoding: $0) } ?? .null)
        }
        guard let track = probe.subtitles.first(where: { words.first == "track-\($0.index)" }),
            let number = words.last.flatMap({ UInt16($0) })
        else { return try converter.response(to: words) }
        let text: [UInt8] = try subtitles.part(
            Int(number),
            of: track.index,
            url: url,
            probe: probe
        )
        return HTTPResponse(200, type: "application/json", bytes: text)
    }

    func stop() { analyzed?.converter.stop() }
}
