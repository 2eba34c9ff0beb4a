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
    /// The words between the program and mpv's options, for a wrapper such as `flatpak run`.
    package var leadingArguments: [String] = []
    /// Whether mpv reads the user's `mpv.conf`, `input.conf` and scripts.
    package var usesConfiguration: Bool = false
    /// Whether the window has keys for chat, help and undo.
    package var hasGroupKeys: Bool = false
    /// Whether `https` servers must present a valid certificate.
    package var verifiesCertificates =
        ProcessInfo.processInfo.environment["HUDDLE_INSECURE_TLS"] != "1"

    private var custom: [String] = []

    package init() {}

    /// Whether the environment names a desktop on which a window can open.
    package static var hasDesktop: Bool {
        let environment = ProcessInfo.processInfo.environment
        return ["WAYLAND_DISPLAY", "DISPLAY"].contains { environment[$0]?.isEmpty == false }
    }

    /// The options that synchronization depends on, which override the user's.
    package static let required: KeyValuePairs<String, String> = [
        "pause": "yes", "speed": "1", "hr-seek": "yes", "video-sync": "audio",
        "audio-pitch-correction": "no", "start": "none", "end": "none", "length": "none",
        "resume-playback": "no", "loop-file": "no", "loop-playlist": "no", "reset-on-next-file": "",
        "idle": "yes", "keep-open": "always", "keep-open-pause": "yes", "terminal": "no",
        "load-unsafe-playlists": "no",
    ]

    /// Sets an option of mpv's.
    ///
    /// - Throws: ``PlayerError/optionRefused(name:)`` if it is one of ``required``.
    package mutating func set(_ name: String, to value: String?) throws(PlayerError) {
        let fixed: [String] = Self.required.map(\.key) + ["loop", "input-ipc-client", "tls-verify"]
        guard !fixed.contains(String(name.trimmingPrefix("no-"))) else {
            throw .optionRefused(name: name)
        }
        custom.append("--\(name)" + (value.map { "=\($0)" } ?? ""))
    }

    /// Throws ``PlayerError/playerNotFound(program:)`` if the player is not there.
    package func checkProgram() throws(PlayerError) {
        try MPVProcess.check(program)
    }

    /// The command line; it has no option that a build without Lua lacks.
    var arguments: [String] {
        var words: [String] = leadingArguments + (usesConfiguration ? [] : ["--no-config"])
        words += ["--force-window=yes"] + custom + Self.required.map { "--\($0)=\($1)" }
        words.append("--tls-verify=\(verifiesCertificates ? "yes" : "no")")
        if isHeadless { words += ["--vo=null", "--ao=null"] }
        if let outsideSocket { words.append("--input-ipc-server=\(outsideSocket)") }
        return words
    }
}
