package import Huddle
import MeshStore

/// The names of the rooms with other members that this node has left, one percent-encoded name in a line.
///
/// Such a room goes on without the node, so a repeated start command must not create a second one.
package struct LeftRooms: Sendable {
    private static let fileName: String = "left-rooms"
    private static let limit: Int = 64

    private let folder: String

    package init(_ places: Places) { folder = places.state }

    var path: String { "\(folder)/\(Self.fileName)" }

    func contains(_ name: String) -> Bool { lines.contains(FilePath(name).percentEncoded) }

    func add(_ name: String) throws {
        let line: String = FilePath(name).percentEncoded
        let kept: [String] = (lines.filter { $0 != line } + [line]).suffix(Self.limit)
        try PrivateFile.replace(
            Self.fileName,
            in: folder,
            with: Array((kept.joined(separator: "\n") + "\n").utf8)
        )
    }

    private var lines: [String] {
        let bytes: [UInt8] = (try? FilePath(path).read(1 << 16)) ?? []
        return bytes.split(separator: 0x0a).map { String(decoding: $0, as: UTF8.self) }
    }
}
