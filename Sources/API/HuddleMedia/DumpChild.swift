import Foundation
import MeshNet

/// A child process whose output is read; ended with this object.
final class DumpChild: Sendable {
    private let process: ChildProcess
    private let output: FileHandle

    /// Starts `command`, which is looked for along `PATH`; `hear` gets each piece of the output, and `nil` once
    /// at its end.
    init(_ command: [String], hear: @escaping @Sendable (Data?) -> Void) throws {
        let pipe: Pipe = Pipe()
        defer { try? pipe.fileHandleForWriting.close() }
        process = try ChildProcess(
            ProcessLaunch(
                command,
                environment: ProcessInfo.processInfo.environment.map { "\($0.key)=\($0.value)" },
                output: .descriptor(pipe.fileHandleForWriting.fileDescriptor)
            )
        )
        output = pipe.fileHandleForReading
        output.readabilityHandler = { handle in
            let data = handle.availableData
            guard data.isEmpty else { return hear(data) }
            handle.readabilityHandler = nil
            hear(nil)
        }
    }

    deinit {
        output.readabilityHandler = nil
        process.discard()
    }
}
