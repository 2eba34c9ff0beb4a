import MeshWire

/// Remembers a node's UDP port, so that its peers find it again after a restart.
package struct PortFile: Sendable {
    private let folder: String
    private let name: String

    package init(path: String) { (folder, name) = split(path) }

    /// Returns `nil` if the file is missing or holds no port.
    package func load() -> UInt16? {
        guard let bytes = try? Directory(folder).open(name).read(limit: 16) else { return nil }
        return UInt16(String(decoding: bytes, as: UTF8.self).filter { !$0.isWhitespace })
    }

    package func save(_ port: UInt16) throws(FileError) {
        let line: [UInt8] = Array("\(port)\n".utf8)
        try Directory(making: folder).write(line.raw, to: name, replace: true)
    }
}
