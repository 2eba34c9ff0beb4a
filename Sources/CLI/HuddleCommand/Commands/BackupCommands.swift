import Foundation
import Glibc
import Huddle
import HuddleConsole
import HuddleControl
import MeshStore

/// `huddle values export` and `huddle values import`.
enum BackupCommands {
    /// The bytes of encoded values in one request; a single value may take more, and still fits a line.
    private static let requestBytes: Int = 64 << 10
    private static let unchanged: String = "no value was changed"

    static func export(to path: String, _ invocation: Invocation) throws(Failure) -> Int32 {
        let request: Request = .listValues(
            session: invocation.value("--session"),
            local: invocation.has("--local")
        )
        guard let entries = try invocation.ask(request).parse()["values"]?.elements else {
            throw Failure("protocol", "the node's response has no list of values")
        }
        let backup: ValueBackup = ValueBackup(
            values: entries.filter { $0["isEphemeral"]?.flag != true }.map {
                ValueInfo(
                    importing: $0["key"]?.text ?? "",
                    value: $0["value"]?.text,
                    encoding: $0["encoding"]?.text
                )
            }
        )
        // Decoding a large list takes long enough for a person to interrupt it.
        try Signals.check()
        guard path != "-" else {
            Terminal.show(String(decoding: backup.contents, as: UTF8.self))
            return ExitCode.success
        }
        try protectBackup(at: path, from: backup, invocation)
        try Signals.check()
        try write(backup, to: path)
        let count: Int = backup.values.count
        let summary: JSON = ["exported": .count(count)]
        Terminal.print(
            invocation.wantsJSON
                ? summary.description : "exported \(counted(count)) to \(path.printable)"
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
        var part: [JSON] = []
        var size: Int = 0
        var total: Int = 0
        for entry in backup.values.map(ValueBackup.entry(for:)) {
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
            values: backup.values.suffix(part.count),
            session: invocation.value("--session"),
            replace: invocation.has("--replace")
        )
        // A slow link gets a second for each 32 KiB; the node gives up on a part that stalls.
        try invocation.show(client.ask(last, within: .seconds(30 + total >> 15))) {
            (result: ImportedValues) in
            "imported \(counted(result.imported))"
                + (result.deleted > 0 ? ", and deleted \(result.deleted)" : "")
        }
        return ExitCode.success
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
        let keys: Set<[UInt8]> = Set(new.values.map { Array($0.key.utf8) })
        let lost: Int = old.values.count { !keys.contains(Array($0.key.utf8)) }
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
        let isSuspect: Bool = new.values.isEmpty ? isAlone || isDamaged : isAlone && isDamaged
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

    private static func write(_ backup: ValueBackup, to path: String) throws(Failure) {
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
                with: backup.contents
            )
        } catch {
            throw Failure("file", "cannot write \(path.printable): \(systemMessage(error.code))")
        }
    }

    private static func counted(_ count: Int) -> String {
        count == 1 ? "1 value" : "\(count) values"
    }
}
