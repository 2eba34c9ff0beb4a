import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshStore

/// `huddle files`: lists, receives, declines and withdraws what was sent to the room.
enum FilesCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let verb: String = invocation.operands.first ?? "list"
        let words: [String] = Array(invocation.operands.dropFirst())
        try check(verb, words, invocation)
        guard verb != "list" else { return try invocation.run(.listFiles(), table) }
        let client: ControlClient = try invocation.connect()
        let (names, folder): ([String], String?) = try select(verb, words, invocation, client)
        // Another account's node cannot write to this one's folders.
        let copies: Bool = verb == "get" && folder != nil ? try client.isSharedService() : false
        var batch: FileBatch = FileBatch(client) { !$0.state.isOpen }
        var failures: [Failure] = []
        for name in names {
            let request: Request =
                switch verb {
                case "decline": .declineFile(file: name)
                case "rm": .removeFile(file: name)
                default: .acceptFile(file: name, folder: copies ? nil : folder)
                }
            do throws(Failure) {
                let reply: FileReply = try client.ask(request, within: .seconds(600)).decode()
                verb == "get" ? try batch.add(reply.file) : show(reply.file, verb, invocation)
            } catch {
                failures.append(error)
            }
        }
        for file in try batch.wait(progress) {
            guard file.state != .complete else {
                do throws(Failure) {
                    show(copies ? try copy(file, into: folder ?? "") : file, verb, invocation)
                } catch {
                    failures.append(error)
                }
                continue
            }
            let reason: String = "cannot receive \(file.name): \(file.failure ?? "it was declined")"
            let again: String = "huddle files get \(file.id)" + (folder == nil ? "" : " --into DIR")
            failures.append(Failure("file", reason, hint: "run '\(again)' to continue"))
        }
        for failure in failures.dropLast() { Terminal.log("huddle: \(failure.message.printable)") }
        if let failure = failures.last { throw failure }
        if names.isEmpty, !invocation.wantsJSON { Terminal.print("there are no such offers") }
        return ExitCode.success
    }

    private static func check(
        _ verb: String,
        _ words: [String],
        _ invocation: Invocation
    ) throws(Failure) {
        let isAll: Bool = invocation.has("--all")
        if invocation.has("--into"), verb != "get", verb != "accept" {
            throw .usage("--into applies only to 'get' and 'accept'", command: "files")
        }
        if verb == "list" ? isAll || !words.isEmpty : isAll != words.isEmpty {
            let form: String = verb == "list" ? "no arguments" : "either IDs or names, or --all"
            throw .usage("'files \(verb)' takes \(form)", command: "files")
        }
    }

    /// Returns the offers that the command line names, and the percent-encoded folder for them.
    private static func select(
        _ verb: String,
        _ words: [String],
        _ invocation: Invocation,
        _ client: ControlClient
    ) throws(Failure) -> (names: [String], folder: String?) {
        let into: String? = invocation.value("--into").map { directory($0).percentEncoded }
        let mayEndInFolder: Bool =
            words.count == 2 && into == nil && !["rm", "decline"].contains(verb)
        guard mayEndInFolder || words.isEmpty else { return (words, into) }
        let listed: [FileInfo] = try client.ask(.listFiles()).decode(FileList.self).files
        guard mayEndInFolder else {
            let wanted: [FileInfo] = listed.filter {
                verb == "rm" ? $0.isLocal : !$0.isLocal && ($0.state.isOpen || $0.state == .failed)
            }
            return (wanted.map(\.id), into)
        }
        let folder: FilePath = directory(words[1])
        let isFolder: Bool =
            if case .directory? = try? folder.resolved().kind() { true } else { false }
        let first: String = listed.first { $0.id == words[0] }?.name ?? words[0]
        let suffixes: [[UInt8]] = [first, words[1]].map {
            FileName(FilePath($0), isFolder: false).suffix
        }
        // A word with the extension of the first is a mistyped name rather than a new folder.
        let isOffer: Bool =
            listed.contains { $0.id == words[1] || $0.name == words[1] }
            || !words[1].contains("/") && !suffixes[0].isEmpty && suffixes[0] == suffixes[1]
        return isOffer && !isFolder ? (words, nil) : ([words[0]], folder.percentEncoded)
    }

    /// Returns the absolute path that an argument names, without `.` components or a final slash.
    private static func directory(_ argument: String) -> FilePath {
        let parts: [ArraySlice<UInt8>] = FilePath(argument: argument).bytes.split(separator: 0x2f)
        return FilePath([0x2f] + parts.filter { $0 != [0x2e] }.joined(separator: [0x2f]))
    }

    /// Copies a received file out of the node's download folder.
    private static func copy(_ file: FileInfo, into folder: String) throws(Failure) -> FileInfo {
        let source: FilePath =
            file.encodedPath.map(FilePath.init(percentEncoded:)) ?? FilePath(file.path ?? "")
        var copied: FileInfo = file
        do {
            let target: FilePath = try source.copy(into: FilePath(percentEncoded: folder))
            copied.path = target.description
            copied.encodedPath = file.encodedPath.map { _ in target.percentEncoded }
        } catch {
            throw Failure("file", "\(file.name) was received, but cannot be copied: \(error)")
        }
        return copied
    }

    private static func progress(of files: [FileInfo]) -> FileBatch.Progress {
        (
            files.reduce(0) { $0 + $1.bytesDone },
            files.contains { $0.state == .waiting } ? "waiting for a member that has it" : nil
        )
    }

    private static func show(_ file: FileInfo, _ verb: String, _ invocation: Invocation) {
        let name: String = file.name.printable
        let text: String =
            switch verb {
            case "get": "saved \(file.path.shown)"
            case "decline": "declined \(name)"
            case "rm": "withdrew \(name) from the room; complete copies stay where they are"
            case _ where file.state == .complete: "already received as \(file.path.shown)"
            default:
                "receiving \(name) into \(file.path.shown); 'huddle files list' shows the progress"
            }
        Terminal.print(invocation.wantsJSON ? JSON(encoding: ["file": file]).description : text)
        for note in verb == "get" ? file.notes ?? [] : [] {
            Terminal.log("huddle: \(note.printable)")
        }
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
