import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshContent
import MeshStore

/// A copy of standard input or another pipe, which the node serves and deletes when its offer ends.
struct PipedInput {
    let path: FilePath

    /// Passes a pipe through the socket instead, and returns the path of the node's copy.
    static func upload(
        from descriptor: Int32,
        named name: String,
        to client: ControlClient
    ) throws(Failure) -> FilePath {
        do {
            return try client.upload(named: FilePath(name)) {
                try read(from: descriptor, limit: $0)
            }
        } catch {
            throw error as? Failure ?? Failure("file", "cannot send \(name): \(error)")
        }
    }

    /// Returns the open descriptor that an operand stands for, such as `-`, `/dev/stdin` or `/dev/fd/63`.
    static func descriptor(named operand: String) -> Int32? {
        if operand == "-" || operand == "/dev/stdin" { return 0 }
        guard let digits = operand.wholeMatch(of: /\/(?:dev|proc\/self)\/fd\/([0-9]+)/)?.1,
            let number = Int32(digits), fcntl(number, F_GETFD) == 0
        else { return nil }
        return number
    }

    /// Reads to the end of the input.
    init(from descriptor: Int32, named name: String) throws(Failure) {
        guard (1...255).contains(name.utf8.count), !name.contains("/"), name != ".", name != ".."
        else { throw .usage("--name takes a file name without a folder", command: "send") }
        let parent: String = try ControlSocketPath.places().outgoing.description
        makeDirectories(parent)
        path = FilePath(try makeTemporaryDirectory(in: parent, prefix: "pipe-")) / FilePath(name)
        do {
            try copy(from: descriptor)
        } catch {
            discard()
            throw error as? Failure
                ?? Failure("file", "cannot store the input: \(error.localizedDescription)")
        }
    }

    /// Waits for the next bytes of a pipe, and returns none at its end.
    static func read(from descriptor: Int32, limit: Int) throws(Failure) -> [UInt8] {
        while true {
            let isReadable: Bool = waitReadable([descriptor], within: .milliseconds(100))[0]
            // Ctrl-C also stops the writer, and the end of its output must not pass for a whole file.
            try Signals.check()
            guard isReadable else { continue }
            guard let bytes = readSome(descriptor, limit: limit) else {
                throw Failure("file", "cannot read the input: \(systemMessage(errno))", exit: 2)
            }
            return bytes
        }
    }

    func discard() { path.parent.remove() }

    private func copy(from descriptor: Int32) throws {
        try Data().write(to: URL(filePath: "\(path)"))
        let file: FileHandle = try FileHandle(forWritingTo: URL(filePath: "\(path)"))
        var size: UInt64 = 0
        while true {
            let bytes: [UInt8] = try Self.read(from: descriptor, limit: 65_536)
            if bytes.isEmpty { return try file.close() }
            size += UInt64(bytes.count)
            guard size <= ContentLimits.sizeMaximum else {
                throw Failure("file", "the input is larger than 64 GiB", exit: 2)
            }
            try file.write(contentsOf: Data(bytes))
        }
    }
}
