import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import MeshWire
import Synchronization

/// Writes each node's program output, packet capture and data.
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
        var early: [Record] = []
        /// The bytes of data that each node has sent.
        var dataBytes: [Int: Int] = [:]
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
        case .packet, .frame: state.withLock { capture(record, &$0) }
        case .file(let block): state.withLock { store(block, of: record.node, &$0) }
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
            for record in exchange(&state.early, with: []) { capture(record, &state) }
        }
    }

    /// Ends the files and returns their names; throws if one could not be written.
    func close() throws(Failure) -> [String] {
        let last: State = state.withLock { exchange(&$0, with: State(isClosed: true)) }
        if let failure = last.failure { throw failure }
        let own: [String] = names.flatMap { name in
            ["log", "pcapng", "data"].map { Self.fileName(of: name, $0) }
                .filter { $0.hasSuffix(".data") || last.files["\(folder)/\($0)"] != nil }
        }
        return (own + ["history.ndjson", "check.txt"]).filter {
            FileManager.default.fileExists(atPath: "\(folder)/\($0)")
        }
    }

    /// A node's name may contain slashes.
    static func fileName(of node: String, _ suffix: String) -> String {
        "\(node.replacing("%", with: "%25").replacing("/", with: "%2F")).\(suffix)"
    }

    private func capture(_ record: Record, _ state: inout State) {
        guard let nodes = state.nodes else {
            // Servers may talk for a minute before the run begins.
            if state.early.count < 100_000 { state.early.append(record) }
            return
        }
        var blocks: [(node: Int, bytes: [UInt8])] = []
        if case .packet(let packet) = record.event {
            let (address, origin) = nodes[record.node]
            let time: Int64 = packet.nanoseconds &- origin
            blocks = [
                (record.node, Pcapng.packet(packet, local: address, nanosecondsSinceStart: time))
            ]
        } else if case .frame(let frame) = record.event {
            for node in [record.node] + (frame.isFromHuddle ? [] : [frame.sender]) {
                let block: [UInt8] = Pcapng.packet(
                    ip: Array(frame.bytes),
                    verdict: node == record.node ? frame.verdict : "sent",
                    isOutgoing: node != record.node,
                    nanosecondsSinceStart: frame.nanoseconds &- nodes[node].origin
                )
                blocks.append((node, block))
            }
        }
        for (node, bytes) in blocks {
            append(bytes, to: path(node, "pcapng"), limit: Self.captureLimit, &state)
        }
    }

    /// The block may come from another machine, which must not choose where or how much this one writes.
    private func store(_ block: FileBlock, of node: Int, _ state: inout State) {
        let earlier: Int = state.dataBytes[node] ?? 0
        guard earlier <= FolderKeeper.dataLimit, block.offset < 1 << 40,
            !block.path.utf8.contains(0),
            !block.path.utf8.split(separator: 0x2f).contains(where: { $0.elementsEqual("..".utf8) })
        else { return }
        let total: Int = earlier + (block.bytes?.count ?? 0)
        state.dataBytes[node] = total
        if total > FolderKeeper.dataLimit {
            Terminal.log(
                "huddle: warning: the programs on \(names[node]) have more than \(FolderKeeper.dataLimit >> 20) MiB of data; the rest is not kept"
            )
        }
        let file: URL = URL(filePath: "\(path(node, "data"))/\(block.path)")
        do {
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(),
                withIntermediateDirectories: true
            )
            // Databases refuse a folder that others can read, and the next run must be able to delete it.
            let mode: Int = block.mode & 0o777 | (block.bytes == nil ? 0o700 : 0o600)
            guard let bytes = block.bytes else {
                return try FileManager.default.createDirectory(
                    at: file,
                    withIntermediateDirectories: true,
                    attributes: [.posixPermissions: mode]
                )
            }
            if !FileManager.default.fileExists(atPath: file.path) {
                _ = FileManager.default.createFile(
                    atPath: file.path,
                    contents: nil,
                    attributes: [.posixPermissions: mode]
                )
            }
            let handle: FileHandle = try FileHandle(forWritingTo: file)
            try handle.truncate(atOffset: block.offset)
            try handle.write(contentsOf: bytes)
        } catch {
            Terminal.log(
                "huddle: warning: cannot keep \(file.path): \(error.localizedDescription)".printable
            )
        }
    }

    private func path(_ node: Int, _ suffix: String) -> String {
        "\(folder)/\(Self.fileName(of: names[node], suffix))"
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
