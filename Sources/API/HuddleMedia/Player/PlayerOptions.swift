import Foundation
import Huddle

/// How the player looks and sounds to the person before it; all that can be said of it from outside.
package struct PlayerOptions: Hashable, Sendable {
    /// Without a window and without sound, for tests and for machines that have neither.
    package var isHeadless = false
    /// Where another program may watch the player (`--input-ipc-server`): a path in a directory of this user
    /// alone, since whoever reaches it can run programs.
    package var outsideSocket: String?
    /// The program, a name that is looked for along `PATH` or a path.
    package var program = MPVProcess.program
    /// Whether `https` servers must present a valid certificate.
    package var verifiesCertificates =
        ProcessInfo.processInfo.environment["HUDDLE_INSECURE_TLS"] != "1"

    /// Options of mpv's as the user wrote them, by name.
    package private(set) var look: [String: String] = [:]

    package init() {}

    /// Whether the environment names a desktop on which a window can open.
    package static var hasDesktop: Bool {
        let environment = ProcessInfo.processInfo.environment
        return ["WAYLAND_DISPLAY", "DISPLAY"].contains { environment[$0]?.isEmpty == false }
    }

    /// Options of mpv's that have to do with looks and sound, and with nothing that playing in step needs.
    package static let allowed: Set<String> = [
        "alang", "audio-channels", "audio-device", "audio-delay", "border", "brightness",
        "contrast",
        "deband", "deinterlace", "fullscreen", "gamma", "geometry", "gpu-api", "hwdec", "mute",
        "ontop", "profile", "replaygain", "saturation", "scale", "screen", "slang", "sub-auto",
        "sub-back-color", "sub-border-color", "sub-border-size", "sub-color", "sub-delay",
        "sub-font",
        "sub-font-size", "sub-pos", "sub-scale", "sub-visibility", "tone-mapping",
        "video-aspect-override",
        "volume", "volume-max",
    ]

    /// Sets an option of mpv's.
    ///
    /// - Throws: ``PlayerError/optionRefused(name:)`` unless it is one of ``allowed``, with a plain value.
    package mutating func set(_ name: String, to value: String) throws(PlayerError) {
        let isPlain = value.utf8.count <= 200 && value.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7f }
        // Other profiles than these come from files or switch on what is switched off below.
        let isProfile = name != "profile" || ["fast", "gpu-hq", "high-quality"].contains(value)
        guard Self.allowed.contains(name), isPlain, isProfile else {
            throw .optionRefused(name: SafeText.clean(name, toBytes: 40))
        }
        look[name] = value
    }

    /// Throws ``PlayerError/playerNotFound(program:)`` if the player is not there.
    package func checkProgram() throws(PlayerError) {
        try MPVProcess.check(program)
    }

    /// The command line (`50-journal-and-playback.md` B7), for a player that finds its socket as `descriptor`.
    func arguments(descriptor: Int32) -> [String] {
        var words = [
            "--no-config", "--no-terminal", "--idle=yes", "--input-ipc-client=fd://\(descriptor)",
        ]
        // Before our own, which win where both say something.
        words += look.sorted { $0.key < $1.key }.map { "--\($0.key)=\($0.value)" }
        words += [
            "--pause=yes", "--hr-seek=yes", "--keep-open=yes", "--force-window=yes",
            "--input-default-bindings=no", "--osc=no", "--load-scripts=no", "--ytdl=no",
            "--resume-playback=no", "--loop-file=no", "--load-unsafe-playlists=no",
            "--audio-pitch-correction=no", "--tls-verify=\(verifiesCertificates ? "yes" : "no")",
        ]
        if isHeadless { words += ["--vo=null", "--ao=null"] }
        if let outsideSocket { words.append("--input-ipc-server=\(outsideSocket)") }
        return words
    }
}
