import MeshWire

// Moves bytes between a node and an account that it cannot act for.
extension FilePath {
    private static let blockBytes: Int = 1 << 20

    /// Creates this file in a new private folder, whose parent may be missing too.
    package func createInNewFolder() throws(FileError) {
        _ = try Directory(making: parent.parent.description)
        try parent.createDirectory()
        _ = try openForWriting(isNew: true)
    }

    package func write(_ bytes: [UInt8], at offset: UInt64) throws(FileError) {
        try openForWriting(isNew: false).write(bytes.raw, at: Int64(offset))
    }

    /// Copies this file or tree into a folder under a name that is not taken, and returns the copy.
    package func copy(into folder: FilePath) throws(FileError) -> FilePath {
        try folder.createDirectories()
        let staged: FilePath = folder / FilePath(".huddle-\(UInt64.random(in: 0 ... .max)).part")
        do {
            try copy(to: staged)
            let isFolder: Bool = if case .directory = try kind() { true } else { false }
            return try staged.rename(toUnused: FileName(name, isFolder: isFolder))
        } catch {
            staged.remove()
            throw error
        }
    }

    private func copy(to target: FilePath) throws(FileError) {
        switch try kind() {
        case .file(let size, _):
            let output: FileDescriptor = try target.openForWriting(isNew: true)
            for offset in stride(from: 0, to: size, by: Self.blockBytes) {
                let block: [UInt8] = try read(Self.blockBytes, at: offset)
                try output.write(block.raw)
            }
            try FileAttributes(of: self).apply(to: target, isFolder: false)
        case .directory:
            try target.createDirectory()
            for name in try names() { try (self / name).copy(to: target / name) }
            try FileAttributes(of: self).apply(to: target, isFolder: true)
        case .other:
            if let link = linkTarget() { try target.createLink(to: link) }
        }
    }
}
