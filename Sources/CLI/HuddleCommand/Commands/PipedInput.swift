import Foundation
import Huddle
import HuddleConsole
import HuddleControl
import MeshContent
import MeshStore

/// A copy of standard input, which the node serves and deletes when its offer ends.
struct PipedInput {
    let path: FilePath

    /// Reads to the end of the input.
    init(named name: String) throws(Failure) {
        guard (1...255).contains(name.utf8.count), !name.contains("/"), name != ".", name != ".."
        else { throw .usage("--name takes a file name without a folder", command: "send") }
        let parent: String = try ControlSocketPath.places().outgoing.description
        makeDirectories(parent)
        path = FilePath(try makeTemporaryDirectory(in: parent, prefix: "pipe-")) / FilePath(name)
        do {
            try copy()
        } catch {
            discard()
            throw error as? Failure
                ?? Failure("file", "cannot store the input: \(error.localizedDescription)")
        }
    }

    func discard() { path.parent.remove() }

    private func copy() throws {
        try Data().write(to: URL(filePath: "\(path)"))
        let file: FileHandle = try FileHandle(forWritingTo: URL(filePath: "\(path)"))
        var size: UInt64 = 0
        while true {
            let isReadable: Bool = waitReadable([0], within: .milliseconds(100))[0]
            // Ctrl-C also stops the writer, and the end of its output must not pass for a whole file.
            try Signals.check()
            guard isReadable else { continue }
            guard let bytes = readSome(0, limit: 65_536) else {
                throw Failure("file", "cannot read the input: \(systemMessage(errno))", exit: 2)
            }
            if bytes.isEmpty { return try file.close() }
            size += UInt64(bytes.count)
            guard size <= ContentLimits.sizeMaximum else {
                throw Failure("file", "the input is larger than 64 GiB", exit: 2)
            }
            try file.write(contentsOf: Data(bytes))
        }
    }
}
