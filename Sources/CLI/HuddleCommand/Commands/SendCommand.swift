import Huddle
import HuddleConsole
import HuddleControl
import MeshStore

/// `huddle send`: offers files through the running node, and waits until the others have them.
enum SendCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let paths: [FilePath] = FilePath.arguments(invocation.operands)
        for path in paths {
            do { _ = try path.resolved() } catch {
                throw Failure("file", "\(path): \(systemMessage(error.code))", exit: ExitCode.usage)
            }
        }
        let client: ControlClient = try invocation.connect()
        var ids: [String] = []
        for path in paths {
            let file: FileInfo = try offer(path, to: invocation.all("--to"), through: client)
            for name in file.skipped ?? [] {
                Terminal.log("huddle: skipped \(name.printable): it is a link or a special file")
            }
            if !invocation.wantsJSON {
                Terminal.print(
                    "offered \(Style.bold(file.name.printable)) (\(file.size)) as \(file.id)"
                )
            }
            ids.append(file.id)
        }
        let waits: Bool = !invocation.has("--no-wait")
        let files: [FileInfo] = try client.awaitFiles(ids) { waits ? progress(of: $0) : nil }
        if invocation.wantsJSON {
            for file in files { Terminal.print(JSON(encoding: ["file": file]).description) }
        }
        guard waits else { return ExitCode.success }
        return files.map { report($0, isQuiet: invocation.wantsJSON) }.max() ?? ExitCode.success
    }

    private static func offer(
        _ path: FilePath,
        to names: [String],
        through client: ControlClient
    ) throws(Failure) -> FileInfo {
        let request: ControlClient.Pending = try client.send(
            .sendFile(path: path.percentEncoded, to: names)
        )
        var line: TransferMeter = TransferMeter()
        defer { line.clear() }
        while true {
            do {
                return try client.answer(to: request, within: .milliseconds(200)).decode(
                    FileReply.self
                ).file
            } catch {
                guard error.code == "timeOut" else { throw error }
            }
            let list: FileList = try client.ask(.listFiles).decode()
            guard let hashing = list.hashing[path.percentEncoded] else { continue }
            line.show("reading \(path.name)", done: hashing.bytesDone, of: hashing.bytes)
        }
    }

    /// Follows the slowest recipient of each file.
    private static func progress(of files: [FileInfo]) -> ControlClient.FileProgress? {
        let open: [[FileInfo.Recipient]] = files.map { file in
            file.recipients.filter { file.state != .failed && $0.isReachable && $0.state.isOpen }
        }
        guard !open.joined().isEmpty else { return nil }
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
                Terminal.log("huddle: \(who) is unreachable; \(name) stays on offer")
                code = ExitCode.unreachable
            }
        }
        return code
    }
}
