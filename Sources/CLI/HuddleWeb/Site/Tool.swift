import Glibc
import Huddle
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// A helper program that runs only as fast as its output is read.
///
/// It is killed when this object goes.
final class Tool: Sendable {
    private final class Flag: Sendable {
        let isSet: Atomic<Bool> = Atomic(false)
    }

    private let program: String
    private let isInputCut: Flag = Flag()
    private let process: ChildProcess
    private let output: Int32

    convenience init(_ program: String, _ arguments: [String], input: [UInt8]) throws(Failure) {
        try self.init(program, arguments) { write in try? write(input) }
    }

    /// `input` runs on a thread of its own, and writes the standard input; if it throws, the program has failed.
    init(
        _ program: String,
        _ arguments: [String],
        input: @escaping @Sendable (_ write: ([UInt8]) throws -> Void) throws -> Void
    ) throws(Failure) {
        let source: (reading: Int32, writing: Int32) = try makePipe()
        defer { close(source.reading) }
        onThread { [isInputCut] in
            do {
                try input { if writeAll($0, to: source.writing) != 0 { throw CancellationError() } }
            } catch {
                isInputCut.isSet.store(true, ordering: .releasing)
            }
            close(source.writing)
        }
        let sink: (reading: Int32, writing: Int32) = try makePipe()
        defer { close(sink.writing) }
        do {
            process = try ProcessLaunch(
                [program] + arguments,
                environment: ["LC_ALL=C.UTF-8"]
                    + wholeEnvironment().filter {
                        !$0.lowercased().hasPrefix("http_proxy=") && !$0.hasPrefix("LC_ALL=")
                    },
                input: source.reading,
                output: .descriptor(sink.writing)
            ).start()
        } catch {
            close(sink.reading)
            throw error
        }
        (self.program, output) = (program, sink.reading)
    }

    /// Lets the host's own player and the node go first.
    func lowerPriority() {
        setpriority(__priority_which_t(PRIO_PGRP.rawValue), id_t(process.id), 10)
    }

    deinit {
        close(output)
        process.discard()
    }

    /// Returns some output, none if there is none in time, or `nil` after a successful end.
    func read(within timeout: Duration) throws(HTTPError) -> [UInt8]? {
        guard waitReadable([output], within: timeout)[0] else { return [] }
        if let bytes = readSome(output, limit: 65_536), !bytes.isEmpty { return bytes }
        guard let code = process.reap()?.status else {
            usleep(1000)
            return []
        }
        guard code == 0, !isInputCut.isSet.load(ordering: .acquiring) else {
            throw HTTPError(422, "\(program) has failed on the host")
        }
        return nil
    }

    /// Returns the output up to its end, or up to the piece for which `isEnough` is true.
    func readAll(until isEnough: ([UInt8]) -> Bool = { _ in false }) throws(HTTPError) -> [UInt8] {
        let deadline: Instant = SystemClock.now() + .seconds(50)
        var all: [UInt8] = []
        while let bytes = try read(within: .milliseconds(100)) {
            all += bytes
            if isEnough(bytes) { break }
            guard SystemClock.now() < deadline, all.count <= 64 << 20 else {
                throw HTTPError(503, "\(program) does not finish on the host")
            }
        }
        return all
    }
}
