/// A small file that a node reads at its start and later replaces.
package struct StateFile: Sendable {
    package let path: FilePath

    package init(_ path: String) { self.path = FilePath(path) }

    /// Passes the contents to `parse`, and returns `false` if it rejects them or they cannot be read.
    ///
    /// A missing file counts as intact.
    package func load(_ parse: ([UInt8]) -> Bool) -> Bool {
        do {
            let real: FilePath = try path.resolved()
            guard case .file(let size, _) = try real.kind() else { return false }
            return parse(try real.read(Int(size)))
        } catch {
            return error.code == FileError.Code.noEntry
        }
    }

    /// Renames a damaged file so that it is not overwritten, and returns a message for the user.
    package func setAside() -> String {
        let name: FileName = FileName(FilePath(path.name.bytes + ".damaged".utf8), isFolder: false)
        do {
            return
                "'\(path)' was damaged or unreadable, and is now '\(try path.rename(toUnused: name))'"
        } catch {
            return "'\(path)' is damaged or unreadable, and cannot be renamed: \(error)"
        }
    }
}
