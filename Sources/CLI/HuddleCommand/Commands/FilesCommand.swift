import Huddle
import HuddleConsole
import HuddleControl
import MeshStore

/// `huddle files`: lists, receives, declines and withdraws what was sent to the room.
enum FilesCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let (verb, words): (String, [String]) = (
            invocation.operands.first ?? "list", Array(invocation.operands.dropFirst())
        )
        let counts: ClosedRange<Int> =
            verb == "list" ? 0...0 : verb == "get" || verb == "accept" ? 1...2 : 1...1
        guard counts.contains(words.count) else {
            let forms: [String] = [
                "no arguments", "an ID or name", "an ID or name, and optionally a folder",
            ]
            throw .usage("'files \(verb)' takes \(forms[counts.upperBound])", command: "files")
        }
        let folder: String? = words.dropFirst().first.map { FilePath(argument: $0).percentEncoded }
        switch verb {
        case "list": return try invocation.run(.listFiles, table)
        case "get": return try get(.acceptFile(file: words[0], folder: folder), invocation)
        case "accept":
            return try invocation.run(.acceptFile(file: words[0], folder: folder)) {
                (reply: FileReply) in
                let file: FileInfo = reply.file
                return file.state == .complete
                    ? "already received as \(file.path.shown)"
                    : "receiving \(file.name.printable) into \(file.path.shown); 'huddle files list' shows the progress"
            }
        case "decline":
            return try invocation.run(.declineFile(file: words[0])) { (reply: FileReply) in
                "declined \(reply.file.name.printable)"
            }
        default:
            return try invocation.run(.removeFile(file: words[0])) { (reply: FileReply) in
                "withdrew \(reply.file.name.printable) from the room; complete copies stay where they are"
            }
        }
    }

    private static func get(_ request: Request, _ invocation: Invocation) throws(Failure) -> Int32 {
        let client: ControlClient = try invocation.connect()
        let id: String = try client.ask(request, within: .seconds(600)).decode(FileReply.self).file
            .id
        let file: FileInfo = try client.awaitFiles([id]) { files in
            guard files[0].state.isOpen else { return nil }
            return (
                files[0].bytesDone,
                files[0].state == .waiting ? "waiting for a member that has it" : nil
            )
        }[0]
        guard file.state == .complete else {
            throw Failure(
                "file",
                "cannot receive \(file.name): \(file.failure ?? "it was declined")",
                hint: "run 'huddle files get \(id)' to continue"
            )
        }
        Terminal.print(
            invocation.wantsJSON
                ? JSON(encoding: ["file": file]).description : "saved \(file.path.shown)"
        )
        return ExitCode.success
    }

    private static func table(_ list: FileList) -> String {
        guard !list.files.isEmpty else { return "no files; send one with 'huddle send FILE'" }
        var grid: Grid = Grid(["id", "name", "size", "from", "state"])
        for file in list.files {
            func words(_ state: FileState, _ done: UInt64) -> String {
                state.isOpen && done > 0
                    ? "\(state) \(done * 100 / max(file.bytes, 1))%" : "\(state)"
            }
            let peers: [String] = file.recipients.map {
                "\($0.label ?? $0.name) \(words($0.state, $0.bytesDone))"
            }
            let state: String =
                file.failure.map { "failed: \($0)" }
                ?? (file.isLocal
                    ? (peers.isEmpty ? "offered" : peers.joined(separator: ", "))
                    : file.state == .complete
                        ? "saved as \(file.path ?? "")" : words(file.state, file.bytesDone))
            grid.add(
                [
                    file.id, file.name, file.size, file.isLocal ? "you" : file.label ?? file.from,
                    state,
                ].map(
                    \.printable
                )
            )
        }
        return grid.text
    }
}

extension FileState {
    var isOpen: Bool { self == .offered || self == .receiving || self == .waiting }
}

extension FileInfo {
    var size: String {
        shown(bytes: bytes) + (files.map { " in \($0) file\($0 == 1 ? "" : "s")" } ?? "")
    }
}

extension ControlClient {
    typealias FileProgress = (done: UInt64, note: String?)

    /// Shows the progress of files until `progress` returns `nil`, and returns them.
    func awaitFiles(
        _ ids: [String],
        progress: ([FileInfo]) -> FileProgress?
    ) throws(Failure) -> [FileInfo] {
        var line: TransferMeter = TransferMeter()
        defer { line.clear() }
        var lastListed: ContinuousClock.Instant = .now
        while true {
            let listed: [FileInfo] = try ask(.listFiles).decode(FileList.self).files
            let files: [FileInfo] = ids.compactMap { id in listed.first { $0.id == id } }
            if files.count == ids.count {
                guard let (done, note) = progress(files) else { return files }
                let label: String = files.count == 1 ? files[0].name : "\(files.count) items"
                line.show(label, done: done, of: files.reduce(0) { $0 + $1.bytes }, note: note)
                lastListed = .now
            }
            guard lastListed.duration(to: .now) < .seconds(2) else {
                throw Failure(
                    "noFile",
                    "the file was withdrawn, its source has changed, or this node is in another room"
                )
            }
            _ = try nextEvent(within: .milliseconds(100))
        }
    }
}
