import Glibc
import Huddle
import HuddleConsole

/// A run of ffmpeg or ffprobe on a member's file, with its output in a file that has no name.
@MainActor
final class FFmpegJob {
    /// Formats that cannot refer to other files or URLs.
    private static let formats: String =
        "aac,ac3,aiff,asf,ass,avi,flac,flv,matroska,microdvd,mov,mp3,mpeg,mpegts,ogg,sami,srt,wav,webvtt"

    let output: OpenFile
    private let process: ChildProcess
    private var exitCode: Int32?

    /// `nil` while it is running.
    var hasSucceeded: Bool? {
        exitCode = exitCode ?? process.reap()
        return exitCode.map { $0 == 0 }
    }

    /// Starts `program`.
    ///
    /// It receives the URL on standard input, because other users can read its arguments.
    init(
        _ program: String,
        url: String,
        inputOptions: [String] = [],
        _ options: [String],
        in spool: FileSpool
    ) throws(Failure) {
        output = try spool.scratchFile()
        let pipe: (reading: Int32, writing: Int32) = try makePipe()
        defer { close(pipe.reading) }
        writeAll(url.utf8, to: pipe.writing)
        close(pipe.writing)
        process = try ChildProcess.start(
            [
                "-v", "quiet", "-protocol_whitelist", "concatf,pipe,http,tcp", "-format_whitelist",
                Self.formats,
            ]
                + inputOptions + ["-i", "concatf:pipe:0"] + options,
            program: program,
            environment: wholeEnvironment().filter { !$0.lowercased().hasPrefix("http_proxy=") },
            input: pipe.reading,
            output: .descriptor(output.descriptor),
            errors: .nothing
        )
    }

    func stop() async {
        if hasSucceeded == nil { process.signal(SIGKILL) }
        await Task { while hasSucceeded == nil { try? await Task.sleep(for: .milliseconds(5)) } }
            .value
    }
}
