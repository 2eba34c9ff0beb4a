import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshStore

/// `huddle values export` and `huddle values import`.
enum BackupCommands {
    /// The bytes of encoded values in one request; a single value may take more, and still fits a line.
    private static let requestBytes: Int = 64 << 10
    private static let unchanged: String = "no value was changed"

    static func export(to path: String, _ invocation: Invocation) throws(Failure) -> Int32 {
        let isLocal: Bool = invocation.has("--local")
        let request: Request =
            invocation.value("--session").map { .listValues(session: $0, local: isLocal) }
            ?? .exportValues(local: isLocal)
        let response: JSON = try invocation.ask(request).parse()
        guard (response["sessions"] ?? response["values"])?.elements != nil else {
            throw Failure("protocol", "the node's response has no list of values")
        }
        let backup: ValueBackup = ValueBackup(response: response)
        // Decoding a large list takes long enough for a person to interrupt it.
        try Signals.check()
        guard path != "-" else {
            Signals.release()
            Terminal.show(String(decoding: backup.contents, as: UTF8.self))
            return ExitCode.success
        }
        try protectBackup(at: path, from: backup, invocation)
        try Signals.check()
        try write(backup.contents, to: path)
        let count: Int = backup.count
        let summary: JSON = ["exported": .count(count)]
        Terminal.print(
            invocation.wantsJSON
                ? summary.description
                : "exported \(counted(count)) to \(path.printable)"
                    + (isLocal ? ", from this node's copy, which may be behind" : "")
        )
        return ExitCode.success
    }

    static func `import`(from path: String, _ invocation: Invocation) throws(Failure) -> Int32 {
        let file: TextFile = TextFile(path: path, byteLimit: ValueBackup.byteLimit, hint: unchanged)
        let contents: String = try file.read()
        let backup: ValueBackup
        do {
            backup = try ValueBackup(parsing: contents)
        } catch {
            throw Failure(
                "file",
                "cannot import \(file.name): \(error.reason.printable)",
                hint: unchanged,
                exit: ExitCode.usage
            )
        }
        let client: ControlClient = try invocation.connect()
        var results: [(name: String, result: ImportedValues)] = []
        for part in try parts(of: backup, in: file, invocation, client) {
            do {
                let reply: ControlReply = try send(
                    part.values,
                    to: part.id ?? part.name,
                    through: client,
                    invocation
                )
                results.append((part.name, try reply.decode()))
            } catch {
                guard !results.isEmpty else { throw error }
                var failure: Failure = error
                let done: String = results.map { "'\($0.name.printable)'" }.joined(separator: ", ")
                failure.message =
                    "imported only \(done); session '\(part.name.printable)' failed: \(error.message)"
                failure.hint = error.hint?.replacing(unchanged, with: "that session is unchanged")
                throw failure
            }
        }
        Terminal.print(summary(of: results.map(\.result), asJSON: invocation.wantsJSON))
        return ExitCode.success
    }

    /// Returns what to import; a session has an `id` only if it runs in the room.
    private static func parts(
        of backup: ValueBackup,
        in file: TextFile,
        _ invocation: Invocation,
        _ client: ControlClient
    ) throws(Failure) -> [ValueBackup.Session] {
        let chosen: String? = invocation.value("--session")
        guard !backup.sessions.isEmpty else {
            return [.init(name: chosen ?? ValueBackup.sharedName, id: nil, values: backup.values)]
        }
        let running: [String] = try client.ask(.sessions).decode(SessionList.self).sessions.map(
            \.id
        )
        let all: [ValueBackup.Session] =
            [.init(name: ValueBackup.sharedName, id: nil, values: backup.values)]
            + backup.sessions.map { session in
                .init(
                    name: session.name,
                    id: running.first { $0 == session.id },
                    values: session.values
                )
            }
        guard let chosen else { return all }
        guard let part = all.first(where: { $0.name == chosen || $0.id == chosen }) else {
            let names: String = all.map(\.name.printable).joined(separator: ", ")
            throw Failure(
                "file",
                "\(file.name) has no session '\(chosen.printable)'; it has \(names)",
                hint: "name one of these, or omit --session to import them all",
                exit: ExitCode.usage
            )
        }
        return [part]
    }

    private static func summary(of results: [ImportedValues], asJSON: Bool) -> String {
        let imported: Int = results.reduce(0) { $0 + $1.imported }
        let deleted: Int = results.reduce(0) { $0 + $1.deleted }
        let json: JSON = .record([
            "deleted": .count(deleted), "imported": .count(imported),
            "revision": results.last.map { JSON.string($0.revision) },
        ])
        return asJSON
            ? json.description
            : "imported \(counted(imported))"
                + (results.count > 1 ? " into \(results.count) sessions" : "")
                + (deleted > 0 ? ", and deleted \(deleted)" : "")
    }

    /// Writes all values of one session, or none.
    private static func send(
        _ values: [ValueInfo],
        to session: String,
        through client: ControlClient,
        _ invocation: Invocation
    ) throws(Failure) -> ControlReply {
        var part: [JSON] = []
        var size: Int = 0
        var total: Int = 0
        for entry in values.lazy.map(ValueBackup.entry(for:)) {
            let bytes: Int = entry.encoded.count + 1
            if size + bytes > requestBytes, !part.isEmpty {
                let fields: [JSON.Member] = [
                    JSON.Member("values", .array(part)), JSON.Member("more", true),
                ]
                try client.answer(to: client.send(Request.Operation.importValues.rawValue, fields))
                part = []
                size = 0
            }
            part.append(entry)
            size += bytes
            total += bytes
        }
        let last: Request = .importValues(
            values: values.suffix(part.count),
            session: session,
            replace: invocation.has("--replace"),
            mergeable: invocation.mergeable,
            fence: try FenceList.inherited().text
        )
        // A slow link gets a second for each 32 KiB; the node gives up on a part that stalls.
        return try client.ask(last, within: .seconds(30 + total >> 15))
    }

    /// Throws if the file has values that the node may lack only because it has lost its state.
    private static func protectBackup(
        at path: String,
        from new: ValueBackup,
        _ invocation: Invocation
    ) throws(Failure) {
        guard case .file? = try? FilePath(argument: path).kind(),
            let text = try? TextFile(path: path, byteLimit: ValueBackup.byteLimit).read(),
            let old = try? ValueBackup(parsing: text)
        else { return }
        let lost: Int = old.keys.subtracting(new.keys).count
        guard lost > 0 else { return }
        let status: Status = try invocation.ask(.status).decode()
        let isAlone: Bool = !(status.room?.members ?? []).contains {
            $0.isPresent && !$0.isLocal && $0.owner == nil
        }
        let isDamaged: Bool = status.damagedDatabase != nil || status.storageNotes != nil
        // A database that is newer than the backup does not continue the state in it.
        let written: Date? = try? URL(fileURLWithPath: path).resolvingSymlinksInPath()
            .resourceValues(forKeys: [.contentModificationDateKey]).contentModificationDate
        let isNewer: Bool =
            Double(status.databaseCreated ?? .min) / 1000 > written?.timeIntervalSince1970
            ?? .infinity
        // The members that are online may have lost their state too, or never have had it.
        let isSuspect: Bool = new.count == 0 ? isAlone || isDamaged : isAlone && isDamaged
        guard isNewer || isSuspect else { return }
        throw Failure(
            "file",
            "\(path.printable) was not replaced: it has \(counted(lost)) that this node lacks, and may "
                + "have lost",
            hint:
                "bring the other members online, or export to a new file; if no member has the values "
                + "any more, restore them with 'huddle values import'"
        )
    }

    static func write(_ contents: [UInt8], to path: String) throws(Failure) {
        let url: URL = URL(fileURLWithPath: path).resolvingSymlinksInPath()
        let attributes: [FileAttributeKey: Any]? = try? FileManager.default.attributesOfItem(
            atPath: url.path
        )
        // Renaming over a device or a pipe would destroy it.
        guard attributes?[.type] as? FileAttributeType ?? .typeRegular == .typeRegular else {
            throw Failure("file", "cannot write \(path.printable): it is not a regular file")
        }
        do {
            let folder: String = url.deletingLastPathComponent().path
            try PrivateFile.replace(
                url.lastPathComponent,
                in: folder,
                with: contents
            )
        } catch {
            throw Failure("file", "cannot write \(path.printable): \(systemMessage(error.code))")
        }
    }

    private static func counted(_ count: Int) -> String {
        count == 1 ? "1 value" : "\(count) values"
    }
}
