import HuddleControl
import MeshFaults
import Synchronization

/// The trace files of one experiment, each of which is read once.
final class TraceLibrary: Sendable {
    private let folder: String
    private let loaded: Mutex<[(file: TraceFile, trace: LinkTrace)]> = Mutex([])

    /// Creates a library whose relative names are below `folder`.
    init(folder: String) { self.folder = folder }

    /// Creates a library of files that another process has read.
    init(_ files: [TraceFile]) {
        folder = "."
        loaded.withLock { $0 = files.compactMap { file in (try? file.parse()).map { (file, $0) } } }
    }

    var files: [TraceFile] { loaded.withLock { $0.map(\.file) } }

    func parse(_ text: String) throws(FaultSyntaxError) -> ConditionsParser {
        try ConditionsParser(text, load: trace)
    }

    private func trace(_ name: String) throws(FaultSyntaxError) -> LinkTrace {
        if let known = loaded.withLock({ $0.first { $0.file.name == name } }) { return known.trace }
        let file: TraceFile = try TraceFile(name, in: folder)
        let trace: LinkTrace = try file.parse()
        guard files.reduce(file.byteCount, { $0 + $1.byteCount }) <= 2 * LinkTrace.byteLimit else {
            throw FaultSyntaxError(
                key: "trace",
                reason: "the traces of an experiment have at most 32 MiB together"
            )
        }
        loaded.withLock { $0.append((file, trace)) }
        return trace
    }
}
