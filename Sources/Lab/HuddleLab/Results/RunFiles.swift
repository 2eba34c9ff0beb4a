import Foundation
import Huddle
import HuddleConsole
import MeshWire
import Synchronization

/// Writes each node's program output and packet capture while a run goes on.
final class RunFiles: Sendable {
    private struct File {
        let handle: FileHandle?
        var byteCount: Int = 0
        var isFull: Bool = false
    }

    private struct State {
        var files: [String: File] = [:]
        /// Each node's address, and the start of the run on its clock.
        var nodes: [(address: SocketAddress, origin: Int64)]?
        /// The packets from before that start was known.
        var early: [(node: Int, packet: PacketRecord)] = []
        var failure: Failure?
        var isClosed: Bool = false
    }

    /// The most that is kept for one node and run.
    static let (logLimit, captureLimit): (Int, Int) = (16 << 20, 256 << 20)

    let capturesPackets: Bool
    private let folder: String
    private let names: [String]
    private let state: Mutex<State> = Mutex(State())

    init(folder: String, names: [String], capturesPackets: Bool) {
        (self.folder, self.names, self.capturesPackets) = (folder, names, capturesPackets)
    }

    func add(_ record: Record) {
        switch record.event {
        case .launched:
            state.withLock { append([], to: path(record.node, "log"), limit: Self.logLimit, &$0) }
        case .output(let data):
            state.withLock {
                append(Array(data), to: path(record.node, "log"), limit: Self.logLimit, &$0)
            }
        case .packet(let packet): state.withLock { capture(packet, on: record.node, &$0) }
        default: break
        }
    }

    /// Starts the capture files; `origins` gives the start of the run on each node's clock.
    func beginCapture(addresses: [SocketAddress], origins: [Int64]) {
        guard capturesPackets, addresses.count == names.count else { return }
        state.withLock { state in
            state.nodes = Array(zip(addresses, origins))
            for (node, name) in names.enumerated() {
                append(
                    Pcapng.header(interface: name),
                    to: path(node, "pcapng"),
                    limit: Self.captureLimit,
                    &state
                )
            }
            for (node, packet) in exchange(&state.early, with: []) {
                capture(packet, on: node, &state)
            }
        }
    }

    /// Ends the files, and throws if one could not be written.
    func close() throws(Failure) {
        let failure: Failure? = state.withLock {
            ($0.files, $0.isClosed) = ([:], true)
            return $0.failure
        }
        if let failure { throw failure }
    }

    private func capture(_ packet: PacketRecord, on node: Int, _ state: inout State) {
        guard let (address, origin) = state.nodes?[node] else {
            return state.early.append((node, packet))
        }
        let block: [UInt8] = Pcapng.packet(
            packet,
            local: address,
            nanosecondsSinceStart: packet.nanoseconds &- origin
        )
        append(block, to: path(node, "pcapng"), limit: Self.captureLimit, &state)
    }

    /// A node's name may contain slashes.
    private func path(_ node: Int, _ suffix: String) -> String {
        "\(folder)/\(names[node].replacing("%", with: "%25").replacing("/", with: "%2F")).\(suffix)"
    }

    private func append(_ bytes: [UInt8], to path: String, limit: Int, _ state: inout State) {
        guard !state.isClosed else { return }
        var file: File = state.files[path] ?? File(handle: create(path))
        defer { state.files[path] = file }
        guard !file.isFull else { return }
        file.byteCount += bytes.count
        file.isFull = file.byteCount > limit
        guard !file.isFull else {
            return Terminal.log(
                "huddle: warning: \(path.printable) has reached \(limit >> 20) MiB; the rest is not kept"
            )
        }
        let code: Int32 = file.handle.map { writeAll(bytes, to: $0.fileDescriptor) } ?? EACCES
        guard code != 0 else { return }
        file.isFull = true
        state.failure =
            state.failure
            ?? Failure("file", "cannot write \(path.printable): \(systemMessage(code))")
    }

    private func create(_ path: String) -> FileHandle? {
        try? FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        return FileManager.default.createFile(atPath: path, contents: nil)
            ? FileHandle(forWritingAtPath: path) : nil
    }
}
