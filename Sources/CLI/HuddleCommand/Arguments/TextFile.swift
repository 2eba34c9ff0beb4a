import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole

/// A text file that the user has named, and in which a guessed character set would corrupt data.
struct TextFile {
    /// `-` is standard input.
    let path: String
    let byteLimit: Int
    /// What to add to an error.
    var hint: String?

    /// The name for messages.
    var name: String { path == "-" ? "standard input" : path.printable }

    /// Reads a regular file as UTF-8 or, with a byte order mark, as UTF-16; a pipe is UTF-8.
    func read() throws(Failure) -> String {
        guard let descriptor = path == "-" ? dup(STDIN_FILENO) : openForReading(path) else {
            throw failure(systemMessage(errno))
        }
        defer { close(descriptor) }
        guard let file = reopenable(descriptor) else { return try readStream(descriptor) }
        try check(size: file.size)
        var encoding: String.Encoding = .utf8
        guard let text = try? String(contentsOf: file.url, usedEncoding: &encoding) else {
            throw failure("it is not UTF-8 or UTF-16; save it as UTF-8")
        }
        return text
    }

    /// Returns the regular file behind a descriptor, if opening it again gives the same bytes.
    ///
    /// A shell may have opened standard input as another user, or have read a part of it.
    private func reopenable(_ descriptor: Int32) -> (url: URL, size: Int)? {
        let link: String = "/proc/self/fd/\(descriptor)"
        guard let size = regularFileSize(descriptor), lseek(descriptor, 0, SEEK_CUR) == 0,
            FileManager.default.isReadableFile(atPath: link)
        else { return nil }
        return (URL(filePath: link), size)
    }

    private func readStream(_ descriptor: Int32) throws(Failure) -> String {
        var bytes: [UInt8] = []
        while true {
            try Signals.check()
            guard waitReadable([descriptor], within: .milliseconds(100))[0] else { continue }
            guard let part = readSome(descriptor, limit: 1 << 16) else {
                throw failure(systemMessage(errno))
            }
            if part.isEmpty { break }
            bytes += part
            try check(size: bytes.count)
        }
        guard let text = String(bytes: bytes, encoding: .utf8) else {
            throw failure("it is not UTF-8; convert it with iconv, or name a file in UTF-16")
        }
        return text
    }

    private func check(size: Int) throws(Failure) {
        guard size > byteLimit else { return }
        let isWhole: Bool = byteLimit.isMultiple(of: 1 << 20)
        throw failure(
            "it is larger than " + (isWhole ? "\(byteLimit >> 20) MiB" : "\(byteLimit) bytes")
        )
    }

    private func failure(_ reason: String) -> Failure {
        Failure("file", "cannot read \(name): \(reason)", hint: hint, exit: ExitCode.usage)
    }
}
