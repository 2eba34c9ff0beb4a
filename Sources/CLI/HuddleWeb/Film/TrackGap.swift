import Foundation

/// A stretch of a film in which the picture or the sound has no data, while the other goes on.
///
/// A browser stops wherever one track of a converted film lacks data, so it plays only the other there.
struct TrackGap: Equatable, Encodable {
    enum Track: String, Encodable { case video, audio }

    private struct Packet {
        let track: Int
        let position: Double
        let isKey: Bool
    }

    /// How many seconds after a position are examined.
    private static let horizon: Double = 30
    /// A track has a gap if it has no packet for this many seconds from the position on.
    private static let shortest: Double = 1.5

    let missing: Track
    /// The position at which the track can play again, or up to which it is known to be missing.
    let end: Double

    /// Returns the gap at a position, if there is one; this waits for ffprobe.
    static func find(
        at position: Double,
        video: Int,
        audio: Int,
        of url: String,
        probe: FilmProbe
    ) throws -> TrackGap? {
        let stretch: ClosedRange<Double> = position...position + horizon
        var packets: [Packet] = try read(stretch, seeks: position > 0, of: url, probe: probe)
        func isPresent(_ track: Int) -> Bool {
            packets.contains {
                $0.track == track && (position..<position + shortest).contains($0.position)
            }
        }
        // A seek goes to a key frame. The last ones of a short picture may be stored behind much later sound.
        if position > 0, !isPresent(video),
            !packets.contains(where: { $0.track == audio && $0.position < position + shortest })
        {
            packets = try read(stretch, seeks: false, of: url, probe: probe)
        }
        guard isPresent(video) != isPresent(audio) else { return nil }
        let missing: Track = isPresent(video) ? .audio : .video
        let next: Packet? = packets.first {
            $0.position >= position
                && (missing == .audio ? $0.track == audio : $0.track == video && $0.isKey)
        }
        return TrackGap(missing: missing, end: min(next?.position ?? .infinity, stretch.upperBound))
    }

    /// Returns the packets up to the end of a stretch, from the key frame before it or from the film's start.
    private static func read(
        _ stretch: ClosedRange<Double>,
        seeks: Bool,
        of url: String,
        probe: FilmProbe
    ) throws -> [Packet] {
        let start: String = seeks ? String(format: "%.3f", stretch.lowerBound + probe.origin) : ""
        let end: String = String(format: "%.3f", stretch.upperBound + probe.origin)
        let options: [String] = [
            "-of", "csv=p=0", "-read_intervals", "\(start)%\(end)", "-show_entries",
            "packet=stream_index,pts_time,dts_time,flags",
        ]
        let lines: [ArraySlice<UInt8>] = try Tool("ffprobe", url: url, options).readAll()
            .split(separator: 0x0a)
        return lines.compactMap { line in
            let fields: [Substring] = String(decoding: line, as: UTF8.self).split(separator: ",")
            guard fields.count >= 4, let track = Int(fields[0]),
                let time = Double(fields[1]) ?? Double(fields[2])
            else { return nil }
            return Packet(
                track: track,
                position: time - probe.origin,
                isKey: fields[3].first == "K"
            )
        }
    }
}
