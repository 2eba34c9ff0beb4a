import Foundation
import Huddle
import HuddleConsole

/// A shared film in the forms that browsers can play: as it is, remuxed to MP4, and its subtitles.
@MainActor
final class BrowserFilm {
    enum Resource: Sendable {
        case stream(ContentStream, type: String)
        case file(OpenFile, type: String)
        /// ffmpeg has done about this fraction of its work.
        case preparing(Double)
    }

    /// The output of ffprobe.
    private struct Probe: Decodable {
        struct Stream: Decodable {
            let index: Int
            let codecType: String?
            let codecName: String?
            let tags: [String: String]?
            let disposition: [String: Int]?
        }

        struct Packet: Decodable { let ptsTime: String? }

        let streams: [Stream]
        let format: [String: String]
        let packets: [Packet]?

        var isMatroska: Bool { format["format_name"]?.hasPrefix("matroska") == true }
        var startTime: Double { format["start_time"].flatMap(Double.init) ?? 0 }

        /// The timestamp that mpv counts as position zero.
        var origin: Double {
            if isMatroska { return max(packets?.first?.ptsTime.flatMap(Double.init) ?? 0, 0) }
            return format["format_name"]?.hasPrefix("mov") == true ? 0 : startTime
        }
    }

    private static let mp4Audio: Set<String?> = [
        "aac", "ac3", "alac", "eac3", "flac", "mp3", "opus",
    ]
    private static let textSubtitles: Set<String?> = ["ass", "mov_text", "ssa", "subrip", "webvtt"]

    let id: String = randomToken()
    private let streams: [ContentStream]
    private let server: RangeServer
    private let spool: FileSpool
    private let probeJob: FFmpegJob?
    private var probe: Probe?
    private var jobs: [String: FFmpegJob] = [:]

    /// `streams` are the film and then its subtitle files.
    init(_ streams: [ContentStream], spool: FileSpool) throws(Failure) {
        (self.streams, self.spool, server) = (streams, spool, try RangeServer(streams))
        let entries: String =
            "format=format_name,start_time:stream=index,codec_name,codec_type"
            + ":stream_tags=language,title:stream_disposition=attached_pic:packet=pts_time"
        probeJob = try? FFmpegJob(
            "ffprobe",
            url: server.urls[0],
            ["-of", "json", "-read_intervals", "%+#1", "-show_entries", entries],
            in: spool
        )
    }

    /// Whether ffprobe has found that this is not media.
    var isUnplayable: Bool { probeJob?.hasSucceeded == false }

    /// What the page needs to know; `nil` until ffprobe has finished.
    func describe() -> JSON? {
        if let probeJob, probe == nil {
            guard probeJob.hasSucceeded != nil else { return nil }
            let decoder: JSONDecoder = JSONDecoder()
            decoder.keyDecodingStrategy = .convertFromSnakeCase
            probe = try? decoder.decode(Probe.self, from: Data(probeJob.output.read(at: 0)))
        }
        let subtitles: [JSON] =
            streams.indices.dropFirst().map {
                ["path": "sidecar-\($0)", "label": .string(streams[$0].attachment.name)]
            }
            + embeddedSubtitles.map {
                let words: [String] = [$0.tags?["language"], $0.tags?["title"]].compactMap(\.self)
                return [
                    "path": "track-\($0.index)",
                    "label": .string(
                        words.isEmpty ? "Track \($0.index)" : words.joined(separator: ", ")
                    ),
                ]
            }
        return .record([
            "id": .string(id), "subtitles": .array(subtitles),
            "video": first("video")?.codecName.map(JSON.string),
            "audio": first("audio")?.codecName.map(JSON.string),
            "origin": .number(probe?.origin ?? 0), "startTime": .number(probe?.startTime ?? 0),
        ])
    }

    /// Returns a resource of the film, and starts ffmpeg if it needs converting.
    func resource(_ path: String) throws(HTTPError) -> Resource {
        if path == "original" {
            return .stream(streams[0], type: probe?.isMatroska == true ? "video/webm" : "video/mp4")
        }
        if path == "remuxed" {
            guard probe != nil else {
                throw HTTPError(501, "the host needs ffmpeg 5 or later to convert it")
            }
            let audio: Probe.Stream? = first("audio").flatMap {
                Self.mp4Audio.contains($0.codecName) ? $0 : nil
            }
            let maps: [String] = [first("video"), audio].compactMap(\.self).flatMap {
                ["-map", "0:\($0.index)"]
            }
            let tag: [String] = first("video")?.codecName == "hevc" ? ["-tag:v", "hvc1"] : []
            return try convert(
                path,
                input: 0,
                maps + tag + ["-c", "copy", "-strict", "experimental", "-f", "mp4"],
                type: "video/mp4"
            )
        }
        if let track = embeddedSubtitles.first(where: { path == "track-\($0.index)" }) {
            return try convert(
                path,
                input: 0,
                ["-map", "0:\(track.index)", "-f", "webvtt"],
                type: "text/vtt"
            )
        }
        guard let index = streams.indices.dropFirst().first(where: { path == "sidecar-\($0)" })
        else {
            throw HTTPError(404, "the film has no such part")
        }
        let name: String = streams[index].attachment.name.lowercased()
        if name.hasSuffix(".srt") || name.hasSuffix(".vtt") {
            return .stream(streams[index], type: "text/vtt")
        }
        return try convert(path, input: index, ["-f", "webvtt"], type: "text/vtt")
    }

    func stop() async {
        for job in Array(jobs.values) + [probeJob] { await job?.stop() }
    }

    private var embeddedSubtitles: [Probe.Stream] {
        (probe?.streams ?? []).filter { Self.textSubtitles.contains($0.codecName) }
    }

    private func first(_ type: String) -> Probe.Stream? {
        probe?.streams.first { $0.codecType == type && $0.disposition?["attached_pic"] != 1 }
    }

    private func convert(
        _ path: String,
        input: Int,
        _ options: [String],
        type: String
    ) throws(HTTPError) -> Resource {
        let job: FFmpegJob
        do throws(Failure) {
            job =
                if let known = jobs[path] { known } else {
                    try FFmpegJob(
                        "ffmpeg",
                        url: server.urls[input],
                        inputOptions: ["-nostdin", "-fflags", "+genpts"],
                        options + ["-y", "file:/proc/self/fd/1"],
                        in: spool
                    )
                }
        } catch {
            throw HTTPError(501, "the host cannot convert it: \(error.message)")
        }
        jobs[path] = job
        switch job.hasSucceeded {
        case nil:
            return .preparing(
                Double(job.output.size) / Double(max(streams[input].attachment.size, 1))
            )
        case true?: return .file(job.output, type: type)
        case false?:
            jobs[path] = nil
            throw HTTPError(422, "ffmpeg cannot convert it, or the host's disk is full")
        }
    }
}
