import HuddleConsole

/// One run of ffmpeg from some position on, and the latest of its output.
struct Conversion {
    /// The tracks to play; the sound always becomes stereo AAC.
    struct Recipe: Hashable {
        enum Video: String { case none, copy, encode }

        let video: Video
        let audio: Int?
    }

    /// Added to all timestamps, because MP4 has no negative ones.
    static let timestampPadding: Double = 100
    private static let cacheBytes: Int = 64 << 20
    private static let responseBytes: Int = 4 << 20
    /// How far ahead of its output a position may be before a new run reaches it sooner.
    private static let reach: Double = 5
    /// A key frame is shown up to this much later than it is decoded.
    private static let reorderDelay: Double = 0.3
    /// Seeks are repeated from earlier positions until they begin this much before the target.
    private static let marginLimit: Double = 30

    let id: String = randomToken()
    let recipe: Recipe
    private(set) var isFinished: Bool = false
    private let url: String
    private let probe: FilmProbe
    /// The position for which it was started, and how much earlier ffmpeg seeks.
    private let target: Double
    private var margin: Double = reorderDelay
    private var tool: Tool
    private var parser: FragmentParser = FragmentParser()
    private var fragments: [FragmentParser.Fragment] = []
    /// The number of the first fragment that is still cached.
    private var first: Int = 0

    init(_ recipe: Recipe, at position: Double, of url: String, probe: FilmProbe) throws(Failure) {
        (self.recipe, target, self.url, self.probe) = (recipe, position, url, probe)
        tool = try Self.start(recipe, at: position - Self.reorderDelay, of: url, probe: probe)
    }

    var header: [UInt8] { parser.header }
    /// The position up to which there is output.
    var end: Double { max(fragments.last.map(position) ?? target, target) }

    /// Whether it has the position, or soon will.
    func covers(_ wanted: Double) -> Bool {
        (first == 0 && wanted >= target || key(before: wanted) != nil) && wanted <= end + Self.reach
    }

    /// The number of the fragment with which playback of a position begins, once it is known.
    func entry(for wanted: Double) -> Int? {
        // Only the start of a film has nothing earlier.
        let index: Int? = key(before: wanted) ?? fragments.firstIndex(where: \.isKey)
        return index.map { first + $0 } ?? (isFinished ? first + fragments.count : nil)
    }

    /// Returns the fragments from a number on, the next number and the last one's position.
    func read(from number: Int) throws(HTTPError) -> (bytes: [UInt8], next: Int, position: Double) {
        guard number >= first else { throw HTTPError(410, "that part is no longer cached") }
        var (bytes, next, last): ([UInt8], Int, Double) = ([], number, 0)
        for fragment in fragments.dropFirst(number - first) where bytes.count < Self.responseBytes {
            bytes += fragment.bytes
            (next, last) = (next + 1, position(of: fragment))
        }
        return (bytes, next, last)
    }

    /// Reads from ffmpeg for up to 50 ms.
    mutating func advance() throws {
        guard let bytes = try tool.read(within: .milliseconds(50)) else {
            isFinished = true
            return try seekEarlierIfMissed()
        }
        fragments += try parser.take(bytes)
        try seekEarlierIfMissed()
        while fragments.count > 2, fragments.reduce(0, { $0 + $1.bytes.count }) > Self.cacheBytes {
            fragments.removeFirst()
            first += 1
        }
    }

    /// In a container without an index, a seek lands after the key frame that the target needs.
    ///
    /// So does every seek if the picture's last key frame is stored behind later sound. The sound alone is
    /// then decoded from the start of the film.
    private mutating func seekEarlierIfMissed() throws(Failure) {
        let isExhausted: Bool = margin >= Self.marginLimit
        guard first == 0, margin < target, !isExhausted || recipe.video == .none,
            isFinished || end > target,
            !fragments.contains(where: { $0.isKey && position(of: $0) <= target })
        else { return }
        margin = isExhausted ? target : max(margin * 3, 4)
        tool = try Self.start(
            recipe,
            at: target - margin,
            soundFrom: isExhausted ? target - Self.reorderDelay : nil,
            of: url,
            probe: probe
        )
        parser = FragmentParser()
        fragments = []
        isFinished = false
    }

    private func key(before wanted: Double) -> Int? {
        fragments.lastIndex { $0.isKey && position(of: $0) <= wanted - Self.reorderDelay }
    }

    private func position(of fragment: FragmentParser.Fragment) -> Double {
        fragment.start - Self.timestampPadding - probe.origin
    }

    private static func start(
        _ recipe: Recipe,
        at position: Double,
        soundFrom soundStart: Double? = nil,
        of url: String,
        probe: FilmProbe
    ) throws(Failure) -> Tool {
        var options: String = ""
        if let video = probe.video, recipe.video != .none { options += "-map 0:\(video.index) " }
        if recipe.video == .copy {
            options += "-c:v copy " + (probe.video?.codecName == "hevc" ? "-tag:v hvc1 " : "")
        } else if recipe.video == .encode {
            options +=
                "-c:v libx264 -preset veryfast -tune zerolatency -g 48 -pix_fmt yuv420p "
                + "-vf scale=-2:'2*trunc(min(ih,720)/2)' -fps_mode passthrough "
                + "-enc_time_base:v 1:\(FragmentParser.timescale) "
        }
        if let audio = recipe.audio {
            let trim: String =
                soundStart.map { "atrim=start=\(decimals($0 + probe.origin, 3))," } ?? ""
            options +=
                "-map 0:\(audio) -c:a aac -aac_coder fast -b:a 192k -ac 2 "
                + "-ar \(FragmentParser.timescale) -af \(trim)aresample=async=1 "
        }
        options +=
            "-map_chapters -1 -map_metadata -1 -strict experimental -avoid_negative_ts disabled "
            + "-output_ts_offset \(timestampPadding) -video_track_timescale \(FragmentParser.timescale) "
            + "-use_editlist 0 -frag_duration 1000000 -flush_packets 1 -f mp4 "
            + "-movflags frag_keyframe+frag_discont+delay_moov+default_base_moof+skip_trailer pipe:1"
        // Copied video begins at a key frame, and the sound has to begin with it.
        let seek: [String] =
            probe.seekOptions(to: position) + (recipe.video == .copy ? ["-noaccurate_seek"] : [])
        let tool: Tool = try Tool(
            "ffmpeg",
            url: url,
            inputOptions: ["-fflags", "+genpts"] + seek,
            options.split(separator: " ").map(String.init)
        )
        // Converting only the sound takes little, and at low priority a busy host would starve it.
        if recipe.video == .encode { tool.lowerPriority() }
        return tool
    }
}
