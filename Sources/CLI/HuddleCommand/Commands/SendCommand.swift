import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshStore

/// `huddle send`: offers files through the running node, and waits until the others have them.
enum SendCommand {
    private enum Source: Equatable {
        case path(FilePath)
        /// An open file of this process, which the node cannot open by its path.
        case descriptor(Int32)

        var path: FilePath? { if case .path(let path) = self { path } else { nil } }
    }

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let sources: [Source] = try sources(invocation)
        let client: ControlClient = try invocation.connect()
        var batch: FileBatch = FileBatch(client) { file in
            !file.recipients.contains { file.state != .failed && $0.isReachable && $0.state.isOpen }
        }
        var code: Int32 = ExitCode.success
        var rest: ArraySlice<Source> = sources[...]
        let uploads: Bool = try client.isSharedService()
        while let source = rest.first {
            var input: PipedInput?
            var piped: FilePath?
            if case .descriptor(let number) = source {
                let name: String =
                    invocation.value("--name") ?? (number == 0 ? "stdin" : "\(number)")
                input = uploads ? nil : try PipedInput(from: number, named: name)
                piped =
                    uploads
                    ? try PipedInput.upload(from: number, named: name, to: client) : input?.path
            }
            var paths: [FilePath] =
                piped.map { [$0] }
                ?? rest.prefix(FileSharing.batchLimit).prefix { $0.path != nil }.compactMap(\.path)
            do throws(Failure) {
                if uploads, piped == nil { paths = [try client.upload(paths[0])] }
                let files: [FileInfo] = try offer(paths, invocation, client, after: &batch)
                rest = rest.dropFirst(files.count)
                for file in files {
                    if !introduce(file, isQuiet: invocation.wantsJSON) { code = max(code, 1) }
                    try batch.add(file)
                }
            } catch {
                input?.discard()
                // One file that cannot be read does not keep the others from being sent.
                guard sources.count > 1, error.code == "file", error.details == nil else {
                    throw error
                }
                Terminal.log("huddle: \(error.message.printable)")
                code = max(code, error.exit)
                rest = rest.dropFirst()
            }
        }
        let waits: Bool = !invocation.has("--no-wait")
        let files: [FileInfo] = waits ? try batch.wait(progress) : try batch.refresh()
        if invocation.wantsJSON {
            for file in files { Terminal.print(JSON(encoding: ["file": file]).description) }
        }
        guard waits else { return code }
        return files.map { report($0, isQuiet: invocation.wantsJSON) }.reduce(code, max)
    }

    /// Returns what to send, all of which exists.
    private static func sources(_ invocation: Invocation) throws(Failure) -> [Source] {
        let sources: [Source] = zip(invocation.operands, FilePath.arguments(invocation.operands))
            .map { PipedInput.descriptor(named: $0).map(Source.descriptor) ?? .path($1) }
        guard sources.count(where: { $0 == .descriptor(0) }) <= 1 else {
            throw .usage("'-' can be given only once", command: "send")
        }
        guard sources.count(where: { $0.path == nil }) == 1 || !invocation.has("--name") else {
            throw .usage("--name applies only to one pipe, such as '-'", command: "send")
        }
        for path in sources.compactMap(\.path) {
            do { _ = try path.resolved() } catch {
                throw Failure("file", "\(path): \(systemMessage(error.code))", exit: ExitCode.usage)
            }
        }
        return sources
    }

    /// Offers one or more leading paths; at the limit of offers, it waits while earlier ones can still finish.
    private static func offer(
        _ paths: [FilePath],
        _ invocation: Invocation,
        _ client: ControlClient,
        after batch: inout FileBatch
    ) throws(Failure) -> [FileInfo] {
        var meter: TransferMeter = TransferMeter()
        defer { meter.clear() }
        var idleRounds: Int = 0
        while true {
            do {
                return try offer(paths, to: invocation.all("--to"), client, &meter)
            } catch {
                guard error.details?["offerLimit"] != .none else { throw error }
                _ = try batch.refresh()
                let own: [FileInfo] = try client.ask(.listFiles()).decode(FileList.self).files
                    .filter(\.isLocal)
                let open: [FileInfo.Recipient] = own.flatMap(\.recipients).filter {
                    $0.isReachable && $0.state.isOpen
                        && ($0.state == .receiving || !invocation.has("--no-wait"))
                }
                idleRounds = open.isEmpty ? idleRounds + 1 : 0
                guard idleRounds < 3 else { throw error }
                let status: FileBatch.Progress = progress(of: own)
                let total: UInt64 = own.reduce(0) { $0 + $1.bytes }
                meter.show("\(own.count) items", done: status.done, of: total, note: status.note)
                _ = try client.nextEvent(within: .milliseconds(500))
            }
        }
    }

    private static func offer(
        _ paths: [FilePath],
        to names: [String],
        _ client: ControlClient,
        _ meter: inout TransferMeter
    ) throws(Failure) -> [FileInfo] {
        let path: FilePath = paths[0]
        let request: ControlClient.Pending = try client.send(
            .sendFile(
                path: path.percentEncoded,
                more: paths.dropFirst().map(\.percentEncoded),
                to: names
            )
        )
        while true {
            do {
                let reply: FileReply = try client.answer(to: request, within: .milliseconds(200))
                    .decode()
                return [reply.file] + (reply.more ?? [])
            } catch {
                guard error.code == "timeOut" else { throw error }
            }
            let list: FileList = try client.ask(.listFiles(ids: [])).decode()
            guard let hashing = list.hashing[path.percentEncoded] else { continue }
            meter.show("reading \(path.name)", done: hashing.bytesDone, of: hashing.bytes)
        }
    }

    /// Prints a new offer, and returns whether all of it could be read.
    private static func introduce(_ file: FileInfo, isQuiet: Bool) -> Bool {
        for name in file.skipped ?? [] {
            Terminal.log(
                "huddle: skipped \(name.printable): it is a special file, or a link that leads out of the folder"
            )
        }
        for reason in file.unreadable ?? [] {
            Terminal.log("huddle: skipped an unreadable entry: \(reason.printable)")
        }
        if !isQuiet {
            Terminal.print(
                "offered \(Style.bold(file.name.printable)) (\(file.size)) as \(file.id)"
            )
        }
        return file.unreadable == nil
    }

    /// Follows the slowest recipient of each file.
    private static func progress(of files: [FileInfo]) -> FileBatch.Progress {
        let open: [[FileInfo.Recipient]] = files.map { file in
            file.recipients.filter { file.state != .failed && $0.isReachable && $0.state.isOpen }
        }
        let undecided: Set<String> = Set(open.joined().filter { $0.state == .offered }.map(\.name))
        let done: [UInt64] = zip(files, open).map { file, peers in
            let active: [FileInfo.Recipient] = peers.filter { $0.state != .offered }
            return (active.isEmpty ? peers : active).map(\.bytesDone).min() ?? file.bytes
        }
        return (
            done.reduce(0, +),
            undecided.isEmpty
                ? nil : "waiting for \(undecided.sorted().joined(separator: ", ")) to accept"
        )
    }

    /// Prints what became of a file, and returns the exit code.
    private static func report(_ file: FileInfo, isQuiet: Bool) -> Int32 {
        let name: String = file.name.printable
        if let failure = file.failure {
            Terminal.log("huddle: cannot send \(name): \(failure.printable)")
            return ExitCode.failure
        }
        guard !file.recipients.isEmpty else {
            Terminal.log("huddle: no other member is online; \(name) stays on offer")
            return ExitCode.unreachable
        }
        var code: Int32 = ExitCode.success
        for peer in file.recipients {
            let who: String = (peer.label ?? peer.name).printable
            switch peer.state {
            case .complete: if !isQuiet { Terminal.print("\(who) received \(name)") }
            case .declined: if !isQuiet { Terminal.print("\(who) declined \(name)") }
            case .failed:
                Terminal.log(
                    "huddle: \(who) cannot store \(name); 'huddle files list' there says why"
                )
                code = max(code, ExitCode.failure)
            case .offered, .receiving, .waiting:
                let fate: String = file.isWithdrawn == true ? "was withdrawn" : "stays on offer"
                Terminal.log("huddle: \(who) is unreachable; \(name) \(fate)")
                code = ExitCode.unreachable
            }
        }
        return code
    }
}
