import Foundation
import Huddle
import MeshContent
import MeshCrypto
import MeshEngine
import MeshNet
import MeshStore
import MeshWire

/// Sends files to the room, and receives those that the user accepts.
actor FileService {
    private typealias Record = TransferRecords.Record

    private static let sessionName: String = "files"
    /// As many transfers as fit into one report.
    private static let reportLimit: Int = 320

    private let node: Node
    private nonisolated let loop: EventLoop
    private let names: NameService
    private let policy: AcceptPolicy
    private let log: @Sendable (String) -> Void
    private var records: TransferRecords
    private var joining: Task<FileSharing, any Error>?
    /// Until when a send waits for the other members to join.
    private var joinDeadline: Instant = .zero
    private var attachments: [Attachment] = []
    private var downloads: [String: Task<Void, Never>] = [:]
    /// The contents that are being fetched; two transfers of one content take turns.
    private var fetching: Set<ContentID> = []
    private var progress: [String: TransferProgress] = [:]
    private var hashing: [String: FileList.Hashing] = [:]
    private var reports: [NodeID: TransferReport] = [:]

    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    init(
        node: Node,
        names: NameService,
        policy: AcceptPolicy,
        log: @escaping @Sendable (String) -> Void
    ) {
        (self.node, loop, self.policy, self.log) = (node, node.loop, policy, log)
        self.names = names
        records = TransferRecords(folder: node.configuration.places.state)
    }

    // MARK: The session

    /// Joins the room's file session whenever there is one, until the task is cancelled.
    func run() async {
        for await _ in await node.updates() where joining == nil {
            for session in await node.room?.sessions ?? []
            where await node.activity(of: session.id) == "huddle.\(Self.sessionName)" {
                _ = try? await sharing()
            }
        }
    }

    private func sharing() async throws -> FileSharing {
        let task: Task<FileSharing, any Error> =
            joining
            ?? Task {
                do {
                    guard let room = await node.room else { throw HuddleError.noRoom }
                    let sharing: FileSharing = try await FileSharing(Self.sessionName, in: room)
                    joinDeadline = SystemClock.now() + .seconds(2)
                    Task { await follow(sharing) }
                    return sharing
                } catch {
                    joining = nil
                    throw error
                }
            }
        joining = task
        return try await task.value
    }

    private func follow(_ sharing: FileSharing) async {
        let reporter: Task<Void, Never> = Task { await exchangeReports(sharing) }
        for await list in await sharing.attachments() {
            let known: Set<String> = Set(attachments.map(\.key))
            let listed: Set<String> = Set(list.map(\.key))
            attachments = list
            for id in known.subtracting(listed) + records.expired(keeping: listed) {
                downloads[id]?.cancel()
                save(nil, for: id)
            }
            for new in list where !known.contains(new.key) { await handle(new, sharing) }
        }
        reporter.cancel()
        for download in downloads.values { download.cancel() }
        (joining, attachments, reports) = (nil, [], [:])
        // A member that was out of reach for too long has to join again.
        if await node.room != nil { _ = try? await self.sharing() }
    }

    private func handle(_ file: Attachment, _ sharing: FileSharing) async {
        let record: Record? = records[file.key]
        let path: FilePath? = record?.path.map(FilePath.init(percentEncoded:))
        switch (record?.state, path) {
        case (nil, _) where file.sender != node.id:
            let directory: MemberDirectory = await names.directory()
            let sender: String =
                directory.label(of: file.sender, in: .recipients) ?? directory.name(of: file.sender)
            let advice: String =
                policy.mode == .ask ? "; run 'huddle files accept \(file.label)'" : ""
            log("\(sender) sent \(file.name) (\(file.size) bytes)\(advice)")
            if policy.mode == .all { download(file, into: policy.folder, sharing) }
            if policy.mode == .none { save(Record(state: .declined), for: file.key) }
        case (.receiving?, let folder?): download(file, into: folder, sharing)
        case (.complete?, let path?):
            Task {
                do {
                    try await sharing.serve(file, from: Self.list(path))
                } catch {
                    if file.sender == node.id { fail(file, error) }
                }
            }
        default: break
        }
    }

    /// Tells the senders how far this node is, and notices sources that have changed.
    private func exchangeReports(_ sharing: FileSharing) async {
        let board: Latest = sharing.session.latest("progress")
        var last: [UInt8] = []
        while (try? await Task.sleep(for: .milliseconds(attachments.isEmpty ? 500 : 100))) != nil {
            var own: TransferReport = TransferReport()
            for file in attachments.suffix(Self.reportLimit) where file.sender != node.id {
                own.entries[file.label] = state(of: file)
            }
            // A program fetches files for others, so no sender waits for it.
            if !node.configuration.isEphemeral, own.encoded != last,
                (try? await board.set(own.encoded)) != nil
            {
                last = own.encoded
            }
            for (peer, bytes) in await board.all {
                reports[peer.node] = TransferReport(decoding: bytes)
            }
            for file in attachments
            where file.sender == node.id && records[file.key]?.state == .complete {
                if let error = await sharing.failure(of: file) { fail(file, error) }
            }
        }
    }

    // MARK: Requests

    func send(_ path: FilePath, to recipients: [NodeID]) async throws -> FileInfo {
        guard recipients.count <= FileSharing.recipientLimit else {
            throw ControlFailure.request(
                "a file has at most \(FileSharing.recipientLimit) recipients"
            )
        }
        let (sharing, key): (FileSharing, String) = (try await sharing(), path.percentEncoded)
        defer { hashing[key] = nil }
        do {
            let real: FilePath = try path.resolved()
            if case .other = try real.kind() {
                throw ControlFailure(
                    "file",
                    "cannot send \(path.name): it is not a file or a folder",
                    exit: 2
                )
            }
            let source: FileSource = try await Self.list(real)
            hashing[key] = FileList.Hashing(bytes: source.shape.size, bytesDone: 0)
            let name: FilePath = path.name.bytes.allSatisfy { $0 == 0x2e } ? real.name : path.name
            let file: Attachment = try await sharing.offer(source, name: "\(name)", to: recipients)
            { done in
                Task { await self.noteHashed(done, of: key) }
            }
            save(Record(state: .complete, path: real.percentEncoded), for: file.key)
            // The members join the session of the room's first file by themselves.
            while SystemClock.now() < joinDeadline, await isAwaitingMembers(sharing.session) {
                try await Task.sleep(for: .milliseconds(20))
            }
            var info: FileInfo = await describe(file)
            info.skipped = source.skipped.map(\.description)
            return info
        } catch let error where !(error is ControlFailure) {
            let isInput: Bool = error is FileError || error is ContentSourceError
            throw ControlFailure(
                "file",
                "cannot send \(path.name): \(error)",
                exit: isInput ? 2 : 1
            )
        }
    }

    private func isAwaitingMembers(_ session: Session) async -> Bool {
        let joined: [NodeID] = await session.participants.map(\.node)
        return await node.members.contains {
            $0.isPresent && !$0.hasTemporaryKey && !joined.contains($0.node)
        }
    }

    func list() async -> FileList {
        var files: [FileInfo] = []
        let directory: MemberDirectory = await names.directory()
        for file in attachments { files.append(await describe(file, directory)) }
        return FileList(files: files, hashing: hashing)
    }

    func accept(_ text: String, into folder: FilePath?) async throws -> FileInfo {
        let (file, sharing): (Attachment, FileSharing) = (try find(text), try await sharing())
        let record: Record? = records[file.key]
        guard file.sender != node.id else {
            throw ControlFailure.request("\(file.name) was sent by this node")
        }
        let path: FilePath? = record?.path.map(FilePath.init(percentEncoded:))
        let isComplete: Bool = record?.state == .complete
        if isComplete, let path, folder ?? path.parent == path.parent,
            (try? await sharing.serve(file, from: Self.list(path))) != nil
        {
            return await describe(file)
        }
        let target: FilePath = folder ?? (isComplete ? path?.parent : path) ?? policy.folder
        do {
            try target.createDirectories()
        } catch {
            throw ControlFailure("file", "cannot receive \(file.name): \(error)")
        }
        download(file, into: target, sharing)
        return await describe(file)
    }

    func decline(_ text: String) async throws -> FileInfo {
        let file: Attachment = try find(text)
        downloads[file.key]?.cancel()
        await downloads[file.key]?.value
        guard file.sender != node.id, records[file.key]?.state != .complete else {
            throw ControlFailure.request("this node already has \(file.name)")
        }
        save(Record(state: .declined), for: file.key)
        return await describe(file)
    }

    func remove(_ text: String) async throws -> FileInfo {
        let file: Attachment = try find(text)
        let info: FileInfo = await describe(file)
        do {
            try await sharing().session.journal.remove(file)
        } catch {
            throw ControlFailure("file", "cannot remove \(file.name): \(error)")
        }
        return info
    }

    private func find(_ text: String) throws(ControlFailure) -> Attachment {
        let exact: [Attachment] = attachments.filter { $0.label == text }
        let matches: [Attachment] =
            exact.isEmpty
            ? attachments.filter { $0.name == text || text.count >= 3 && $0.label.hasPrefix(text) }
            : exact
        guard matches.count != 1 else { return matches[0] }
        throw ControlFailure(
            "noFile",
            "'\(text)' \(matches.isEmpty ? "is not the ID or name of a file" : "matches more than one file")",
            hint: "run 'huddle files list' to see their IDs",
            exit: 2
        )
    }

    // MARK: Transfers

    @concurrent
    private static func list(_ path: FilePath) async throws -> FileSource { try FileSource(path) }

    private func noteHashed(_ bytes: UInt64, of key: String) { hashing[key]?.bytesDone = bytes }

    private func note(_ update: TransferProgress, of id: String) {
        if downloads[id] != nil { progress[id] = update }
    }

    private func download(_ file: Attachment, into folder: FilePath, _ sharing: FileSharing) {
        let id: String = file.key
        guard downloads[id] == nil else { return }
        let part: String = sharing.partPath(of: file, in: folder).percentEncoded
        save(Record(state: .receiving, path: folder.percentEncoded, part: part), for: id)
        downloads[id] = Task {
            defer { (downloads[id], progress[id]) = (nil, nil) }
            do {
                while !fetching.insert(file.content).inserted {
                    try await Task.sleep(for: .milliseconds(100))
                }
                defer { fetching.remove(file.content) }
                let path: FilePath = try await sharing.download(file, into: folder) { update in
                    Task { await self.note(update, of: id) }
                }
                save(Record(state: .complete, path: path.percentEncoded), for: id)
                log("received \(path)")
            } catch JournalError.sessionInvalidated, JournalError.removed {
                return
            } catch {
                if !Task.isCancelled { fail(file, error) }
            }
        }
    }

    private func fail(_ file: Attachment, _ error: any Error) {
        guard var record = records[file.key] else { return }
        (record.state, record.failure) = (.failed, "\(error)")
        save(record, for: file.key)
        log("cannot \(file.sender == node.id ? "send" : "receive") \(file.name): \(error)")
        guard file.sender == node.id else { return }
        // Nobody can complete it. The delay lets a waiting 'huddle send' read the reason.
        Task {
            try? await Task.sleep(for: .seconds(2))
            guard !reporters(of: file).values.contains(where: { $0.state == .complete }) else {
                return
            }
            try? await joining?.value.session.journal.remove(file)
        }
    }

    private func save(_ record: Record?, for id: String) {
        do {
            try records.set(record, for: id)
        } catch {
            log("cannot save the list of transfers: \(error.localizedDescription)")
        }
    }

    private func state(of file: Attachment) -> (state: FileState, bytes: UInt64) {
        let state: FileState = records[file.key]?.state ?? .offered
        guard let update = progress[file.key], state == .receiving else {
            return (state, state == .complete ? file.size : 0)
        }
        return (update.phase == .blocked ? .waiting : .receiving, update.bytesDone)
    }

    private func reporters(of file: Attachment) -> [NodeID: (state: FileState, bytes: UInt64)] {
        reports.compactMapValues { $0.entries[file.label] }
    }

    private func describe(_ file: Attachment) async -> FileInfo {
        await describe(file, names.directory())
    }

    private func describe(_ file: Attachment, _ directory: MemberDirectory) async -> FileInfo {
        let (record, own) = (records[file.key], state(of: file))
        var info: FileInfo = FileInfo(
            id: file.label,
            name: file.name,
            bytes: file.size,
            files: file.fileCount,
            from: directory.name(of: file.sender),
            isLocal: file.sender == node.id,
            state: own.state,
            bytesDone: own.bytes,
            path: record?.path.map { FilePath(percentEncoded: $0).description },
            failure: record?.failure
        )
        if info.path.map({ FilePath($0).percentEncoded }) != record?.path {
            info.encodedPath = record?.path
        }
        info.label = directory.label(of: file.sender, in: .recipients)
        guard info.isLocal else { return info }
        let programs: [NodeID] = directory.entries.filter(\.hasTemporaryKey).map(\.key)
        // A suspended room expires no participant, so the end of the connection has to do.
        let connected: [NodeID]? =
            await node.room?.view?.suspension == nil
            ? nil : await node.status.links.map(\.process.nodeID)
        let participants: [NodeID] = await Session(id: file.session, node: node).participants
            .map(\.node).filter { !programs.contains($0) }
        for peer in Set(participants + reporters(of: file).keys + file.recipients).sorted()
        where peer != node.id && (file.recipients.isEmpty || file.recipients.contains(peer)) {
            let report = reporters(of: file)[peer]
            info.recipients.append(
                FileInfo.Recipient(
                    name: directory.name(of: peer),
                    fingerprint: peer.fingerprint,
                    state: report?.state ?? .offered,
                    bytesDone: min(report?.bytes ?? 0, file.size),
                    isReachable: participants.contains(peer) && connected?.contains(peer) != false,
                    label: directory.label(of: peer, in: .recipients)
                )
            )
        }
        return info
    }
}

extension Attachment {
    /// Includes all that a user has consented to, because the sender chooses the ID.
    fileprivate var key: String { "\(label) \(content.words) \(fileCount ?? -1) \(name)" }

    /// The ID that users see.
    fileprivate var label: String { String(String(id.words.0 | 1 << 63, radix: 16).suffix(8)) }
}
