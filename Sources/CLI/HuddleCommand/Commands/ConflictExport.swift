import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshStore

/// The file of `huddle values conflicts export`.
///
/// It is a ``ValueBackup`` of each key's newest losing value, so importing it restores those. Its field
/// `conflicts` has everything else too.
enum ConflictExport {
    static func contents(of conflicts: [ConflictInfo]) -> [UInt8] {
        var backup: ValueBackup = ValueBackup(values: [])
        var start: Int = 0
        while start < conflicts.count {
            let first: ConflictInfo = conflicts[start]
            let part: ArraySlice<ConflictInfo> = conflicts[start...].prefix {
                $0.session == first.session
            }
            start = part.endIndex
            let values: [ValueInfo] = part.compactMap(losingValue)
            let name: String = (first.activity ?? "").replacing(
                "huddle.",
                with: "",
                maxReplacements: 1
            )
            if name == ValueBackup.sharedName {
                backup = ValueBackup(values: values, sessions: backup.sessions)
            } else if !values.isEmpty {
                let isUsable: Bool =
                    SessionListing.canRestore(as: name)
                    && !backup.sessions.contains { $0.name == name }
                backup.sessions.append(
                    .init(
                        name: isUsable ? name : "lost-\(backup.sessions.count + 1)",
                        id: first.session,
                        values: values
                    )
                )
            }
        }
        return backup.contents(adding: "conflicts", conflicts.map { JSON(encoding: $0) })
    }

    /// Throws if the file exists, because after `--ack` an earlier export is the only copy.
    static func write(_ conflicts: [ConflictInfo], to path: String) throws(Failure) {
        guard (try? FilePath(argument: path).kind()) == nil else {
            throw Failure(
                "file",
                "\(path.printable) exists, and may have the only copy of earlier conflicts",
                hint: "export to a new file",
                exit: ExitCode.usage
            )
        }
        try BackupCommands.write(contents(of: conflicts), to: path)
    }

    private static func losingValue(of conflict: ConflictInfo) -> ValueInfo? {
        guard conflict.about == "value",
            let side = conflict.lost.last(where: { $0.value.text != nil })
        else { return nil }
        return ValueInfo(importing: conflict.key, value: side.value.text, encoding: side.encoding)
    }
}
