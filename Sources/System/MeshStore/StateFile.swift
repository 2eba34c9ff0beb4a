/// A small file that a node reads at its start and later replaces, unless that would destroy a damaged one.
package struct StateFile: Sendable {
    package let path: FilePath
    /// Whether the file at ``path`` is one that could not be loaded.
    private var isDamaged: Bool = false

    package init(_ path: String) { self.path = FilePath(path) }

    /// Passes the contents to `parse`, and marks the file as damaged if it rejects them or they cannot be read.
    ///
    /// A missing file counts as intact.
    package mutating func load(_ parse: ([UInt8]) -> Bool) {
        do {
            let real: FilePath = try path.resolved()
            isDamaged = true
            if case .file(let size, _) = try real.kind() {
                isDamaged = !parse(try real.read(Int(size)))
            }
        } catch {
            isDamaged = error.code != FileError.Code.noEntry
        }
    }

    /// Renames the file if it is damaged, and returns a message for the user in that case.
    package mutating func setAside() -> String? {
        do {
            return try renameIfDamaged().map {
                "'\(path)' was damaged or unreadable, and is now '\($0)'"
            }
        } catch {
            return
                "'\(path)' is damaged or unreadable, and is not updated until it can be renamed: \(error)"
        }
    }

    /// Calls `change` to overwrite or delete the file, unless a damaged one cannot be renamed first.
    package mutating func replace(_ change: (FilePath) throws -> Void) throws {
        try renameIfDamaged()
        try change(path)
    }

    @discardableResult
    private mutating func renameIfDamaged() throws(FileError) -> FilePath? {
        guard isDamaged else { return nil }
        let name: FileName = FileName(FilePath(path.name.bytes + ".damaged".utf8), isFolder: false)
        var renamed: FilePath?
        do {
            renamed = try path.rename(toUnused: name)
        } catch {
            // The user may have removed it.
            guard error.code == FileError.Code.noEntry else { throw error }
        }
        isDamaged = false
        return renamed
    }
}
